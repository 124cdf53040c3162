# Runs a Spark job in client mode: this Job's pod is the driver, and owns the executor pods.
apiVersion: batch/v1
kind: Job
metadata: {name: spark-client, namespace: spark}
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
        - --deploy-mode=client
        - --conf=spark.kubernetes.driver.pod.name=$(POD_NAME)
        - --conf=spark.driver.host=$(POD_IP)
        - --class=SparkSums
        - local:///opt/spark/job.jar
        env:
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        volumeMounts: [{name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: spark-defaults}}]
