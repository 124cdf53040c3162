# Lists regions, counts each in its own Job, and merges the counts.
apiVersion: controlplane.dev/v1
kind: Workflow
metadata:
  name: sales
spec:
  schedule: "0 2 * * *"
  parameters:
    title: Sales
    flaky: ""       # a region that fails at its first attempt
    seconds: "0"    # how long a count takes
  steps:
  - name: list
    inputs:
    - {name: TITLE, parameter: title}
    outputs: [regions, heading]
    job:
      backoffLimit: 0
      template:
        metadata:
          annotations: {controlplane.dev/runtime: process}
        spec:
          containers:
          - name: main
            image: busybox:1.36
            command:
            - sh
            - -ec
            - |
              echo 'regions=["eu", "asia", "america"]' >>"$WORKFLOW_OUTPUTS"
              printf 'heading<<END\n%s\n%.10s\nEND\n' "$TITLE" "$WORKFLOW_SCHEDULED_TIME" >>"$WORKFLOW_OUTPUTS"
  - name: count
    after: [list]
    forEach: {step: list, output: regions, parallelism: 2}
    inputs:
    - {name: FLAKY, parameter: flaky}
    - {name: DURATION, parameter: seconds}
    outputs: [total]
    job:
      backoffLimit: 0
      template:
        metadata:
          annotations: {controlplane.dev/runtime: process}
        spec:
          containers:
          - name: main
            image: busybox:1.36
            command:
            - sh
            - -ec
            - |
              echo "counting $WORKFLOW_ITEM"
              sleep "$DURATION"
              test "$WORKFLOW_ITEM/$WORKFLOW_ATTEMPT" != "$FLAKY/1"
              echo "total=${#WORKFLOW_ITEM}" >>"$WORKFLOW_OUTPUTS"
  - name: merge
    after: [count]
    inputs:
    - {name: HEADING, step: list, output: heading}
    - {name: TOTALS, step: count, output: total}
    job:
      backoffLimit: 0
      template:
        metadata:
          annotations: {controlplane.dev/runtime: process}
        spec:
          containers:
          - name: main
            image: busybox:1.36
            command:
            - sh
            - -ec
            - |
              printf '%s: %s\n' "$HEADING" "$TOTALS"
  - name: alarm
    after: [merge]
    when: AnyFailed
    job:
      backoffLimit: 0
      template:
        metadata:
          annotations: {controlplane.dev/runtime: process}
        spec:
          containers:
          - name: main
            image: busybox:1.36
            command:
            - sh
            - -ec
            - |
              echo "failed: $WORKFLOW_FAILED_STEPS"
