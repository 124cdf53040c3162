# Makes the API calls of Jenkins's Kubernetes plug-in with the fabric8 client that Spark ships.
apiVersion: batch/v1
kind: Job
metadata: {name: jenkins-calls, namespace: jenkins}
spec:
  backoffLimit: 0
  template:
    spec:
      serviceAccountName: jenkins
      restartPolicy: Never
      containers:
      - name: main
        image: spark:local
        resources:
          requests: {cpu: 200m, memory: 512Mi}
        command: [java, -cp, "/opt/spark/job.jar:/opt/spark/jars/*", JenkinsCalls]
