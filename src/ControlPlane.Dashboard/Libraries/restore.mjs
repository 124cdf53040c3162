// Installs the packages of the lock file, and puts the files that the dashboard serves into a new directory.
// usage: node restore.mjs DIRECTORY
import { spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';

// By their names under /tools/. SignalR's package has no license file.
const FILES = {
  'signalr.min.js': 'node_modules/@microsoft/signalr/dist/browser/signalr.min.js',
  'signalr-LICENSE.txt': 'signalr-LICENSE.txt',
  'addon-fit.mjs': 'node_modules/@xterm/addon-fit/lib/addon-fit.mjs',
  'addon-fit-LICENSE.txt': 'node_modules/@xterm/addon-fit/LICENSE',
  'xterm.mjs': 'node_modules/@xterm/xterm/lib/xterm.mjs',
  'xterm.css': 'node_modules/@xterm/xterm/css/xterm.css',
  'xterm-LICENSE.txt': 'node_modules/@xterm/xterm/LICENSE',
  'uPlot.esm.js': 'node_modules/uplot/dist/uPlot.esm.js',
  'uPlot.min.css': 'node_modules/uplot/dist/uPlot.min.css',
  'uPlot-LICENSE.txt': 'node_modules/uplot/LICENSE',
};

function install(stage) {
  for (const name of ['package.json', 'package-lock.json', 'signalr-LICENSE.txt']) {
    copyFileSync(new URL(name, import.meta.url), join(stage, name));
  }
  // Without a network, npm's default retries would delay each build by more than a minute.
  const command = 'npm ci --ignore-scripts --no-audit --no-fund --no-update-notifier --prefer-offline --loglevel=error '
    + '--fetch-retry-mintimeout=1000 --fetch-retry-maxtimeout=5000';
  const { status, stderr } = spawnSync(command, { cwd: stage, shell: true, encoding: 'utf8' });
  if (status !== 0) throw new Error(`npm ci failed: ${stderr.trim().split('\n').slice(0, 3).join(' ')}`);
}

// The directory appears in one rename, so a concurrent or interrupted build never sees a part of it.
function publish(stage, target) {
  const files = join(stage, 'files');
  mkdirSync(files);
  for (const [name, source] of Object.entries(FILES)) copyFileSync(join(stage, source), join(files, name));
  try {
    renameSync(files, target);
  } catch (error) {
    const hasOtherBuildFinished = existsSync(target);
    if (!hasOtherBuildFinished) throw error;
  }
}

const target = resolve(process.argv[2]);
mkdirSync(dirname(target), { recursive: true });
const stage = mkdtempSync(`${target}-`);
try {
  install(stage);
  publish(stage, target);
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
} finally {
  rmSync(stage, { recursive: true, force: true });
}
