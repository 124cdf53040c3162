name: pull-request
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
jobs:
  checks:
    uses: ./.github/workflows/checks.yml
    with:
      long: ${{ github.event_name == 'pull_request' && 'changed' || 'none' }}
