#!/usr/bin/env bash
# Generates a Vite, a Create React App and an Astro project in DIRECTORY, with their packages in DIRECTORY/cache.
# usage: tests/generate-sites.sh DIRECTORY
set -euo pipefail
script=$(realpath "$0")
mkdir -p "${1:?name a directory}"
cd "$1"
if cmp -s "$script" generated-by; then exit; fi
rm -rf vite cra astro
export npm_config_cache=$PWD/cache npm_config_audit=false npm_config_fund=false npm_config_loglevel=error CI=1

npx --yes create-vite@6.5.0 vite --template react
npx --yes create-react-app@5.1.0 cra

# create-astro downloads its templates from GitHub. This is a minimal project, with the start script of older ones.
mkdir -p astro/src/pages
echo '{"type": "module", "scripts": {"start": "astro dev", "build": "astro build"},
  "dependencies": {"astro": "^5"}}' >astro/package.json
echo "export default {build: {inlineStylesheets: 'never'}}" >astro/astro.config.mjs
echo '<html><head></head><h1>Astro</h1></html><style>h1 { color: red }</style>' >astro/src/pages/index.astro

for project in vite cra astro; do
  (cd $project && npm install --ignore-scripts && rm -rf node_modules .git)
done
cp "$script" generated-by
