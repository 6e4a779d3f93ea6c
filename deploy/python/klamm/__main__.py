"""The command `klamm`: replaces this process with the binary."""

import os
import sys

from klamm import BINARY


def main() -> None:
    os.execv(BINARY, [str(BINARY), *sys.argv[1:]])


if __name__ == "__main__":
    main()
