namespace ControlPlane.Conformance.Monitoring;

/// <summary>The table of <see cref="VerdictTests"/>. The manifests are in YAML's flow style.</summary>
/// <param name="directory">Where pods may leave marks.</param>
internal sealed class Situations(string directory)
{
    private const string Idle = "command: [sleep, '3600']";
    private const string Huge = $"{Idle}, resources: {{requests: {{cpu: 6400}}}}";
    private const string Listening = $"{Idle}, ports: [{{containerPort: 8080}}]";
    private const string OfShop = "controlplane.dev/app: shop, controlplane.dev/process: web";

    private static readonly string Web = Deployment(Listening);
    private static readonly string Token = Object("v1", "Secret", "token", "stringData: {a: b}");
    private static readonly string Reader = Deployment($"{Idle}, envFrom: [{{secretRef: {{name: token}}}}]");
    private static readonly string Backend = Join(Web, Service("targetPort: 8080"));

    public IEnumerable<Situation> Faults => [.. OfWorkloads(), .. OfJobs(), .. OfTraffic(), .. OfOthers()];

    public IEnumerable<Situation> Healthy =>
    [
        new("steady", Join(Backend, Ingress("steady"))),
        new("rollout", Deployment(Idle, more: "minReadySeconds: 3000, progressDeadlineSeconds: 3600,"))
        {
            Before = Web,
        },
        new("slow-start", Deployment(Script("sleep 20; touch MARK; sleep 3600", "slow-start") + Probe(
            $"test, -e, '{directory}/slow-start'"))),
        new("retry", Job(FailsOnce("retry", "sleep 3600"))),
        new("ignored", Job(FailsOnce("ignored", "sleep 3600"),
            "podFailurePolicy: {rules: [{action: Ignore, onExitCodes: {operator: In, values: [42]}}]},")),
        new("backlog", Job($"{Idle}, resources: {{requests: {{cpu: 10m}}}}", "parallelism: 3, completions: 3,")),
        new("scaled-down", Join(Deployment(Idle, more: "replicas: 0,"), Service("targetPort: 80"))),
        new("suspended", Job(Idle, "suspend: true,")),
        new("complete", Job("command: ['true']")),
        new("unused-claim", Claim("")),
        new("plugin", Report("")),
        new("stopped-database", Object("apps/v1", "StatefulSet", "shop-redis",
            $"spec: {{replicas: 0, selector: {{matchLabels: {{app: web}}}}, {Template(Idle, "")}}}",
            "labels: {controlplane.dev/app: shop, controlplane.dev/database: redis}")),
    ];

    private static IEnumerable<Situation> OfWorkloads() =>
    [
        Down("crash-loop", "command: [sh, -c, 'sleep 2; exit 3']", "(is crash-looping|failed)", "exited with code 3"),
        Down("no-config", $"{Idle}, envFrom: [{{configMapRef: {{name: absent}}}}]", "cannot start", "absent"),
        Down("too-large", Huge, "cannot be scheduled", "Insufficient cpu"),
        Down("no-node", Idle, "cannot be scheduled", "selector", "nodeSelector: {disk: tape},"),
        Down("probe", Idle + Probe("'false'"), "is not ready", "Readiness probe"),
        Down("init", Idle, "(is crash-looping|failed)", "exited with code 5",
            "initContainers: [{name: i, image: none, command: [sh, -c, 'exit 5']}],"),
        Down("no-secret", $"{Idle}, volumeMounts: [{{name: v, mountPath: /mnt}}]", "(is stuck starting|cannot start)",
            "absent", "volumes: [{name: v, secret: {secretName: absent}}],"),
        Down("quota", Idle, "cannot create pods", "exceeded quota") with
        {
            Before = Quota(0),
            Repair = Join(Quota(9), Web),
        },
        Fault("bad-rollout", Deployment(Huge), "deployment/shop-web cannot be scheduled", "Insufficient cpu") with
        {
            Before = Web,
            Repair = Web,
        },
        Fault("deleted-secret", Reader, "deployment/shop-web cannot start new pods", "Secret token is missing") with
        {
            Before = Join(Token, Reader),
            Deleted = Token,
            Repair = Token,
            IsWarning = true,
            IsPosted = false,
        },
        Fault("endless-init", Deployment(Idle, $"initContainers: [{{name: i, image: none, {Idle}}}],",
            "progressDeadlineSeconds: 5,"), "deployment/shop-web has a stalled rollout", "progress deadline"),
        Fault("unplaced", Object("apps/v1", "DaemonSet", "logs",
            $"spec: {{selector: {{matchLabels: {{app: web}}}}, {Template(Idle, "nodeSelector: {disk: tape},")}}}"),
            "daemonset/logs runs on no node", "No node matches") with { IsWarning = true, IsPosted = false },
    ];

    private IEnumerable<Situation> OfJobs() =>
    [
        Fault("job", Job("command: [sh, -c, 'exit 9']", "backoffLimit: 0,"), "job/work failed", "exited with code 9"),
        Fault("last-retry", Job(FailsOnce("last-retry", "sleep 20; exit 7"), "backoffLimit: 1,"), "job/work failed",
            "2 attempts failed"),
        Fault("deadline", Job(Idle, "backoffLimit: 0,", "activeDeadlineSeconds: 1,"), "job/work failed",
            "exceeded its time limit of 1 s"),
        Fault("pod", Object("v1", "Pod", "once", PodSpec("command: [sh, -c, 'exit 4']", "restartPolicy: Never,")),
            "pod/once failed", "exited with code 4"),
        Fault("blocked", Job(Idle, "podReplacementPolicy: Failed,", "nodeName: gone, tolerations: [{key: "
            + "node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 0}],"),
            "job/work is on a lost node", "kubectl taint node gone"),
    ];

    private static IEnumerable<Situation> OfTraffic() =>
    [
        Routed("no-service", Ingress("no-service", service: "web-svc"), "has an invalid backend", "web-svc is missing"),
        Routed("no-port", Ingress("no-port", port: 8080), "has an invalid backend", "no TCP port 8080"),
        Routed("no-class", Ingress("no-class", more: "ingressClassName: kong,"), "is not served", "kong") with
        {
            IsOfDoctor = true,
        },
        Routed("no-tls", Ingress("no-tls", more: "tls: [{hosts: [no-tls.test], secretName: shop-tls}],"),
            "has no certificate", "shop-tls is missing") with { IsPosted = false },
        Routed("no-users", Ingress("no-users", metadata: "annotations: {nginx.ingress.kubernetes.io/auth-type: basic, "
            + "nginx.ingress.kubernetes.io/auth-secret: users}"), "cannot check passwords", "Secret users is missing"),
        Fault("same-path", Ingress("same-path", name: "younger"), "ingress/younger is not fully served",
            "belongs to the older Ingress") with { Before = Join(Backend, Ingress("same-path")) },
        Selected("selector", Service("targetPort: 8080", "wbe"), "has no endpoints", "app=wbe matches no pod"),
        Selected("port-name", Service("targetPort: http"), "has no endpoints", "targetPort http"),
        Selected("port-number", Service("targetPort: 80"), "may have a wrong port", "its pods declare 8080") with
        {
            IsWarning = true,
            IsPosted = false,
        },
    ];

    private static IEnumerable<Situation> OfOthers() =>
    [
        Reconciled("rejected", "schedule: nightly", "cannot be reconciled", "nightly"),
        Reconciled("edited", "schedule: nightly", "cannot be reconciled", "nightly") with { Before = Report("") },
        Reconciled("throws", "throws: true", "cannot be reconciled", "no template"),
        Reconciled("unready", "works: false", "is not ready", "gives no reason"),
        Fault("claim", Claim("storageClassName: tape,"), "persistentvolumeclaim/data is not bound", "tape"),
        Fault("autoscaler", Object("autoscaling/v2", "HorizontalPodAutoscaler", "web",
            "spec: {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: absent}}"),
            "horizontalpodautoscaler/web cannot scale", "absent") with
        {
            IsWarning = true,
            IsPosted = false,
            IsAwaited = false,
        },
        OfCluster("node", Object("v1", "Node", "gone", "spec: {}"), "node/gone is (not ready|unreachable)",
            "never") with
        {
            IsOfDoctor = true,
        },
        OfCluster("webhook", Object("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "audit",
            "webhooks: [{name: a.test.dev, sideEffects: None, admissionReviewVersions: [v1], "
            + "clientConfig: {service: {namespace: webhook, name: auditor}}}]"),
            "validatingwebhookconfiguration/audit is failing", "auditor, which does not exist"),
    ];

    private static Situation Fault(string name, string manifest, string summary, string cause) =>
        new(name, manifest) { Summary = summary, Cause = cause };

    private static Situation Down(string name, string container, string symptom, string cause, string pod = "") =>
        Fault(name, Deployment(container, pod), $"deployment/shop-web {symptom}", cause) with { Repair = Web };

    private static Situation Routed(string name, string ingress, string symptom, string cause) =>
        Fault(name, ingress, $"ingress/web {symptom}", cause) with { Before = Backend, Repair = Ingress(name) };

    private static Situation Selected(string name, string service, string symptom, string cause) =>
        Fault(name, service, $"service/web {symptom}", cause) with { Before = Web, Repair = Backend };

    private static Situation Reconciled(string name, string spec, string symptom, string cause) =>
        Fault(name, Report(spec), $"report/sales {symptom}", cause) with { Repair = Report("") };

    private static Situation OfCluster(string name, string manifest, string summary, string cause) =>
        Fault(name, manifest, summary, cause) with { IsOfCluster = true, IsAwaited = false };

    private string FailsOnce(string name, string then) => Script($"mkdir MARK && exit 42; {then}", name);

    private string Script(string text, string mark) =>
        $"command: [sh, -c, '{text.Replace("MARK", $"{directory}/{mark}")}']";

    private static string Probe(string command) =>
        $", readinessProbe: {{periodSeconds: 3, exec: {{command: [{command}]}}}}";

    private static string Join(params string[] documents) => string.Join("\n---\n", documents);

    private static string Object(string version, string kind, string name, string body, string more = "labels: {}") =>
        $"{{apiVersion: {version}, kind: {kind}, metadata: {{name: {name}, {more}}}, {body}}}";

    private static string PodSpec(string container, string pod) =>
        $"spec: {{{pod} terminationGracePeriodSeconds: 1, containers: [{{name: web, image: none, {container}}}]}}";

    private static string Template(string container, string pod) =>
        $"template: {{metadata: {{labels: {{app: web, controlplane.dev/app: shop}}}}, {PodSpec(container, pod)}}}";

    private static string Deployment(string container, string pod = "", string more = "") =>
        Object("apps/v1", "Deployment", "shop-web",
            $"spec: {{{more} selector: {{matchLabels: {{app: web}}}}, {Template(container, pod)}}}",
            $"labels: {{{OfShop}}}");

    private static string Job(string container, string more = "", string pod = "") => Object("batch/v1", "Job", "work",
        $"spec: {{{more} template: {{{PodSpec(container, $"restartPolicy: Never, {pod}")}}}}}");

    private static string Service(string target, string app = "web") =>
        Object("v1", "Service", "web", $"spec: {{selector: {{app: {app}}}, ports: [{{port: 80, {target}}}]}}");

    private static string Claim(string more) => Object("v1", "PersistentVolumeClaim", "data",
        $"spec: {{{more} accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Mi}}}}}}");

    private static string Quota(int pods) => Object("v1", "ResourceQuota", "pods", $"spec: {{hard: {{pods: {pods}}}}}");

    private static string Report(string spec) => Object("test.dev/v1", "Report", "sales", $"spec: {{{spec}}}");

    private static string Ingress(string host, string service = "web", int port = 80, string more = "",
        string name = "web", string metadata = "labels: {}")
    {
        var backend = $"{{service: {{name: {service}, port: {{number: {port}}}}}}}";
        var rule = $"{{host: {host}.test, http: {{paths: [{{path: /, pathType: Prefix, backend: {backend}}}]}}}}";
        return Object("networking.k8s.io/v1", "Ingress", name, $"spec: {{{more} rules: [{rule}]}}", metadata);
    }
}
