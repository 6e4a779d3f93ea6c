// Finds the program. A package file contains it, and the registry has it in one package for each platform.
const { existsSync } = require('node:fs');
const { join } = require('node:path');

/** @returns {string} */
function find() {
  const own = join(__dirname, 'bin', 'klamm');
  if (existsSync(own)) return own;
  const name = `klamm-${process.platform}-${process.arch}`;
  try {
    return require.resolve(`${name}/bin/klamm`);
  } catch (cause) {
    const advice = 'Klamm runs on Linux (x64, arm64) and macOS (arm64). Install it without --omit=optional.';
    throw new Error(`the package ${name} is missing. ${advice}`, { cause });
  }
}

module.exports = { binary: find() };
