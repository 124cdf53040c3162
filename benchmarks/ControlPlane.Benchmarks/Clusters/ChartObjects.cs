namespace ControlPlane.Benchmarks.Clusters;

/// <summary>A pod and a Deployment with the fields of a typical Helm chart. A stored pod has about 4 kB.</summary>
internal static class ChartObjects
{
    public const int PodsPerApp = 10;

    // No scheduler has this name, so the pods cause no work after they are stored.
    private const string PodSpec = """
        {"schedulerName":"none","automountServiceAccountToken":false,"nodeSelector":{"kubernetes.io/os":"linux"},
        "securityContext":{"runAsNonRoot":true,"fsGroup":1001,"seccompProfile":{"type":"RuntimeDefault"}},
        "volumes":[{"name":"config","configMap":{"name":"web"}},{"name":"tmp","emptyDir":{}}],
        "containers":[{"name":"web","image":"registry.example.com/shop/web:1.24.3",
        "args":["--config=/etc/web/config.yaml","--metrics-bind-address=:9090","--log-level=info"],
        "ports":[{"name":"http","containerPort":8080},{"name":"metrics","containerPort":9090}],
        "env":[{"name":"POD_NAME","valueFrom":{"fieldRef":{"fieldPath":"metadata.name"}}},
        {"name":"DATABASE_URL","valueFrom":{"secretKeyRef":{"name":"web-database","key":"url"}}},
        {"name":"WORKERS","value":"4"}],
        "resources":{"requests":{"cpu":"100m","memory":"128Mi"},"limits":{"memory":"256Mi"}},
        "livenessProbe":{"httpGet":{"path":"/healthz","port":"http"},"initialDelaySeconds":10},
        "readinessProbe":{"httpGet":{"path":"/readyz","port":"http"},"periodSeconds":5},
        "securityContext":{"allowPrivilegeEscalation":false,"readOnlyRootFilesystem":true,
        "capabilities":{"drop":["ALL"]}},
        "volumeMounts":[{"name":"config","mountPath":"/etc/web","readOnly":true},{"name":"tmp","mountPath":"/tmp"}]}]}
        """;

    /// <summary>The label selector of one app's pods, encoded for a query.</summary>
    public const string OneApp = "app.kubernetes.io%2Finstance%3Dapp-0";

    public static string Pod(string prefix, int number) => $$"""
        {"apiVersion":"v1","kind":"Pod","metadata":{"name":"{{prefix}}{{number}}",
        "labels":{{LabelsOf(number / PodsPerApp)}} },"spec":{{PodSpec}} }
        """;

    public static string Deployment(int number) => $$"""
        {"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"app-{{number}}","labels":{{LabelsOf(number)}} },
        "spec":{"replicas":0,"selector":{"matchLabels":{"app.kubernetes.io/instance":"app-{{number}}"} },
        "template":{"metadata":{"labels":{{LabelsOf(number)}} },"spec":{{PodSpec}} } } }
        """;

    private static string LabelsOf(int app) => $$"""
        {"app.kubernetes.io/name":"web","app.kubernetes.io/instance":"app-{{app}}","app.kubernetes.io/version":"1.24.3",
        "app.kubernetes.io/managed-by":"Helm","helm.sh/chart":"web-4.2.0"}
        """;
}
