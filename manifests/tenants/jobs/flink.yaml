# Submits a Flink application and exits. The result is in the log of the Deployment sums, which Flink creates.
apiVersion: batch/v1
kind: Job
metadata: {name: flink, namespace: flink}
spec:
  backoffLimit: 0
  template:
    spec:
      serviceAccountName: flink
      restartPolicy: Never
      containers:
      - name: main
        image: flink:local
        resources:
          requests: {cpu: 200m, memory: 512Mi}
        command:
        - flink
        - run
        - --target=kubernetes-application
        - -Dkubernetes.cluster-id=sums
        - -Dkubernetes.namespace=flink
        - -Dkubernetes.service-account=flink
        - -Dkubernetes.container.image.ref=flink:local
        - -Dkubernetes.entry.path=/bin/env
        - -Dkubernetes.jobmanager.cpu.amount=0.25
        - -Dkubernetes.jobmanager.cpu.limit-factor=8
        - -Dkubernetes.taskmanager.cpu.amount=0.25
        - -Dkubernetes.taskmanager.cpu.limit-factor=8
        - -Dpekko.ask.timeout=2min
        - -Dexecution.shutdown-on-application-finish=false   # keeps the JobManager and its log
        - --class=FlinkSums
        - local:///opt/flink/job.jar
