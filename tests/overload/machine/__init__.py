"""The scarce resources of a node: cgroups, disks and links."""
