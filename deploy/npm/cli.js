#!/usr/bin/env node
// The command `klamm` of the registry's package: runs the binary, and passes on signals and the exit code.
const { spawn } = require('node:child_process');
const { constants } = require('node:os');
const { binary } = require('./binary.js');

const child = spawn(binary, process.argv.slice(2), { stdio: 'inherit' });
for (const signal of /** @type {const} */ (['SIGINT', 'SIGTERM', 'SIGHUP'])) process.on(signal, () => child.kill(signal));
child.on('exit', (code, signal) => process.exit(signal ? 128 + constants.signals[signal] : code));
