# Submits a Spark job in cluster mode and exits. The result is in the log of the pod spark-cluster-driver.
apiVersion: batch/v1
kind: Job
metadata: {name: spark-cluster, namespace: spark}
spec:
  backoffLimit: 0
  template:
    spec:
      serviceAccountName: spark
      restartPolicy: Never
      containers:
      - name: main
        image: spark:local
        resources:
          requests: {cpu: 200m, memory: 512Mi}
        args:
        - spark-submit
        - --properties-file=/config/spark-defaults.conf
        - --deploy-mode=cluster
        - --conf=spark.kubernetes.driver.pod.name=spark-cluster-driver
        - --conf=spark.kubernetes.submission.waitAppCompletion=false
        - --class=SparkSums
        - local:///opt/spark/job.jar
        volumeMounts: [{name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: spark-defaults}}]
