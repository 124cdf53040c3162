using System.Text;
using ControlPlane.Harness.Backends;

namespace ControlPlane.Conformance.Dashboards;

/// <summary>Tests problem cards, logs, the terminal and the apply page in Chromium.</summary>
public sealed class DashboardToolTests(DevServer server) : IClassFixture<DevServer>
{
    private const string Markup = "<i class=injected>x</i>";

    // The two containers take turns, a second apart, through files in a shared volume.
    private const string Workloads = $$"""
        apiVersion: v1
        kind: Namespace
        metadata: {name: shop, labels: {controlplane.dev/queue: production} }
        ---
        apiVersion: v1
        kind: Pod
        metadata: {name: talk, namespace: shop, labels: {app: talk} }
        spec:
          terminationGracePeriodSeconds: 0
          volumes: [{name: turns, emptyDir: {} }]
          containers:
          - name: a
            image: i
            volumeMounts: [{name: turns, mountPath: /tmp/turns}]
            command: [sh, -c, 'printf "\033[32mINFO\033[0m first {{Markup}}\n"; sleep 1; touch /tmp/turns/1;
              until test -e /tmp/turns/2; do sleep .1; done; printf "\033[1;38;5;196mERROR\033[m third\n";
              exec sleep 1000']
          - name: b
            image: i
            volumeMounts: [{name: turns, mountPath: /tmp/turns}]
            command: [sh, -c, 'until test -e /tmp/turns/1; do sleep .1; done; echo second; sleep 1; touch /tmp/turns/2;
              exec sleep 1000']
        ---
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: crash, namespace: shop}
        spec:
          selector: {matchLabels: {app: crash} }
          template:
            metadata: {labels: {app: crash} }
            spec: {containers: [{name: c, image: i, command: [sh, -c, "echo 'no database {{Markup}}'; exit 3"]}]}
        ---
        apiVersion: v1
        kind: Service
        metadata: {name: crash, namespace: shop}
        spec: {selector: {app: crash}, ports: [{port: 80}]}
        ---
        apiVersion: v1
        kind: Service
        metadata: {name: typo, namespace: shop}
        spec: {selector: {app: tlak}, ports: [{port: 80}]}
        ---
        apiVersion: v1
        kind: PersistentVolumeClaim
        metadata: {name: data, namespace: default}
        spec: {storageClassName: fast, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi} } }
        ---
        apiVersion: apiextensions.k8s.io/v1
        kind: CustomResourceDefinition
        metadata: {name: boxes.example.dev}
        spec:
          group: example.dev
          scope: Namespaced
          names: {plural: boxes, kind: Box}
          versions:
          - name: v1
            served: true
            storage: true
            schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true} }
        ---
        apiVersion: example.dev/v1
        kind: Box
        metadata: {name: empty, namespace: default}
        status: {conditions: [{type: Ready, status: "False", message: "No contents {{Markup}}"}]}
        """;

    private const string Settings =
        $"{{apiVersion: v1, kind: ConfigMap, metadata: {{name: settings}}, data: {{color: 'red {Markup}'}}}}";

    private const string Team = """
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: web, namespace: team}
        spec:
          replicas: 2
          selector: {matchLabels: {app: web}}
          template:
            metadata: {labels: {app: web}}
            spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: i, command: [sleep, "1000"]}]}
        ---
        apiVersion: v1
        kind: Namespace
        metadata: {name: team}
        ---

        """;

    [SlowFact]
    public async Task Problems_logs_the_terminal_and_apply_work_for_an_administrator_and_a_viewer()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "a pod mounts a volume, which needs root");
        await using var browser = ToolBrowser.Start(server.Scratch);
        await RunAsync(Workloads, "apply", "-f", "-");
        await browser.DoAsync($"open {await RunAsync(null, "dashboard")}");
        await ProblemsAsync(browser);
        await LogsAsync(browser);
        await TerminalAsync(browser);
        await ApplyAsync(browser);
        await ViewerAsync(browser);
    }

    private async Task ProblemsAsync(Browser browser)
    {
        await using var backend = await FakeBackend.StartAsync();
        var webhook = backend.Webhook("gate");
        var healthy = backend.Routes["/gate"];
        backend.Routes["/gate"] = http =>
        {
            http.Response.StatusCode = 500;
            return http.Response.Body.WriteAsync(Encoding.UTF8.GetBytes(Markup)).AsTask();
        };
        await RunAsync($$"""
            apiVersion: admissionregistration.k8s.io/v1
            kind: ValidatingWebhookConfiguration
            metadata: {name: gate}
            webhooks:
            - { {{webhook}}, failurePolicy: Ignore,
              rules: [{operations: [CREATE], apiGroups: [example.dev], apiVersions: [v1], resources: [boxes]}]}
            """, "apply", "-f", "-");
        await CallWebhookAsync();
        await browser.DoAsync($"see status 500: {Markup}", "see Its selector app=tlak matches no pod",
            "find .card:has-text('persistentvolumeclaim/data is not bound')", $"see No contents {Markup}",
            $"see no database {Markup}", "see As a result, service/crash has no endpoints",
            "match #problem-list | service/typo.*production.*gate is being skipped.*persistentvolumeclaim/data",
            "audit problems");
        backend.Routes["/gate"] = healthy;
        await CallWebhookAsync();
        await browser.DoAsync("gone .card:has-text('gate.example.com')",
            "click .card:has-text('service/typo') a:text-is('Edit')", "find dialog[open] textarea:focus",
            "press Escape", "open /", "click a:text-is('All logs')", "find #lines:focus",
            $"match #lines | no database {Markup}");

        Task CallWebhookAsync() =>
            RunAsync("{apiVersion: example.dev/v1, kind: Box, metadata: {name: b}}", "apply", "--dry-run", "-f", "-");
    }

    private async Task LogsAsync(Browser browser)
    {
        const string Time = @"\d\d:\d\d:\d\d.\d{3}";
        await browser.DoAsync("open /o/core/pods/shop/talk", "see third", "open /o/core/pods/shop/talk",
            $@"match #lines | ^{Time} a INFO first {Markup}\n{Time} b second\n{Time} a ERROR third\s*$",
            "find #lines .tinted:text-is('INFO')", "find #lines .tinted.bold:text-is('ERROR')", "audit logs",
            "press f", "type o FIRST", "match #log-count | 1 of 3 lines", "find #lines mark:text-is('O')",
            "fill #log-search | ", "click #errors", "click #times", @"match #lines | ^a ERROR third\s*$",
            $"download #log-download | {server.Scratch["talk.log"]}");
        Assert.Matches(
            $@"^\S+Z talk/a INFO first {Markup}\n\S+Z talk/b second\n\S+Z talk/a ERROR third\n$",
            await File.ReadAllTextAsync(server.Scratch["talk.log"]));
    }

    private static Task TerminalAsync(Browser browser) => browser.DoAsync(
        "not-loaded xterm", "click [data-shell]", "find #terminal textarea:focus",
        $@"type printf '\033[38;2;255;200;0m%s\033[m\n' gold '{Markup}'; echo $TERM $(stty size)", "press Enter",
        @"match .xterm-rows | xterm-256color\s\d+\s1\d\d\b",
        "style .xterm-rows span:text-is('gold') | color | rgb(255, 200, 0)", "audit terminal",
        // The loop exits once the program sees a narrow terminal.
        "type until test $(stty size|cut -d' ' -f2) -lt 80; do sleep .1; done; echo narrow$((6*7))", "press Enter",
        "resize 600", "match .xterm-rows | narrow42", "resize 1280", "press Escape", "find #shell[open]",
        "press Control+]", "gone #shell[open]",
        "click [data-shell]", "find #terminal textarea:focus", "type exit 3", "press Enter",
        "see The shell has exited", "click #shell .leave");

    private async Task ApplyAsync(Browser browser)
    {
        await RunAsync(Settings.Replace("red", "blue"), "apply", "-f", "-");
        await File.WriteAllTextAsync(server.Scratch["team.yaml"], Team + Settings, Encoding.Unicode);
        await browser.DoAsync("open /apply", "find #apply[data-ready]",
            $"fill #manifests | {{apiVersion: v1, kind: '{Markup}', metadata: {{name: '{Markup}'}}}}",
            "click #apply-preview", "see 1 would be rejected", "find #apply-confirm:disabled",
            $"fill #manifests | {Settings}", $"fill #apply-namespace | {Markup}", "click #apply-preview",
            "see 1 would be rejected", "fill #apply-namespace | ",
            $"drop {server.Scratch["team.yaml"]}", "see 2 would be created, 1 would change", "see 2 pods would run on",
            $"find .diff .removed:has-text('blue {Markup}')", $"find .diff .added:has-text('red {Markup}')",
            "audit apply",
            // Only the text that was previewed can be applied.
            "click #manifests", "press Control+End", "press Enter", "find #apply-confirm:disabled",
            "press Control+Enter", "find #apply-confirm:enabled");
        Assert.DoesNotContain("team", await RunAsync(null, "get", "namespaces"));
        await browser.DoAsync("click #apply-confirm", "see Applied: 2 created, 1 configured",
            "click a:text-is('deployment.apps/web')", "see 2 of 2 ready");
    }

    private async Task ViewerAsync(Browser browser)
    {
        // Any other level would keep the existing host processes from restarting.
        await RunAsync("{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: "
            + "{pod-security.kubernetes.io/enforce: privileged}}}", "apply", "-f", "-");
        await RunAsync(null, "user", "add", "vera", "--role", "view", "--namespace", "shop");
        var link = await ToolBrowser.RunAsync(server.Scratch, server.Scratch["vera.kubeconfig"], null, "dashboard");
        await browser.DoAsync($"open {link}", "see Its selector app=tlak", "find a:text-is('All logs')",
            "gone a:text-is('Edit')", "gone .card:has-text('No contents')", "gone .card:has-text('not bound')",
            "open /o/core/pods/shop/talk", "match #lines | first.*second.*third", "gone [data-shell]",
            "open /apply", "find #apply[data-ready]", "find #apply-namespaces option", $"fill #manifests | {Settings}",
            "click #apply-preview", "see cannot create resource \"configmaps\" in API group \"\" in the namespace",
            "find #apply-confirm:disabled", "audit apply-rejected");
        await RunAsync(null, "user", "revoke", "vera");
        await browser.DoAsync("see Your session has ended");
    }

    private Task<string> RunAsync(string? input, params string[] arguments) =>
        ToolBrowser.RunAsync(server.Scratch, server.KubeConfig, input, arguments);
}
