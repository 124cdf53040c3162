using System.Text.Json.Nodes;

namespace ControlPlane.Conformance.Dashboards;

/// <summary>Visits every page in Chromium, as an administrator and as a read-only user of one namespace.</summary>
public sealed class DashboardPageTests(DevServer server) : IClassFixture<DevServer>
{
    // As markup, this would add an attribute or an element, for which the browser script looks.
    private const string Markup = "\" x-injected=\"<x-injected>";

    private const string SecretValue = "aHVudGVyMg";

    // An object's page, and what it must show.
    private static readonly (string Path, string[] Commands)[] Pages =
    [
        ("/o/apps/deployments/shop/web", ["see 1 of 1 ready", "see service/web", "see configmap/settings",
            "see of 1 running pod", "see limit 64Mi", "see MinimumReplicasAvailable", $"see log {Markup}"]),
        ("/o/core/pods/shop/single", ["see 1 of 1 container ready", $"see image{Markup}", "see requested 10m",
            "see Burstable", "see serviceaccount/default"]),
        ("/o/core/services/shop/web", ["see 1 ready endpoint", "see ClusterIP", "see deployment/web",
            "find #tables a[href^='/o/core/pods/shop/web-']"]),
        ("/o/core/configmaps/shop/settings", [$"see value{Markup}", "see deployment/web"]),
        ("/o/example.dev/gadgets/shop/toy", [$"see column{Markup}", $"see color{Markup}", $"see message{Markup}",
            $"see event{Markup}", "absent no pods"]),
        ("/k/example.dev/gadgets", [$"see color{Markup}"]),
        ("/k/core/pods", ["see single"]),
        ("/queues", ["find #frameworks a[href='/o/controlplane.dev/frameworks/shop/render']", "see Insufficient cpu"]),
    ];

    [SlowFact]
    public async Task Every_page_shows_its_facts_as_text_fits_a_phone_and_passes_axe_for_both_kinds_of_user()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        await using var browser = await Browser.OpenAsync(server.Process, server.Scratch);
        await browser.DoAsync("see No problems");
        var manifests = (await File.ReadAllTextAsync(Path.Combine(AppContext.BaseDirectory, "dashboard-pages.yaml")))
            .Replace("MARKUP", Markup).Split("# Once the definition is established:");
        await kubectl.OkWithInputAsync(manifests[0], "apply", "-f", "-");
        await kubectl.OkAsync("wait", "--for=condition=Established", "crd/gadgets.example.dev");
        await kubectl.OkWithInputAsync(manifests[1], "apply", "-f", "-");

        await InspectAllAsync(browser);
        await browser.DoAsync(
            "open /o/core/secrets/shop/token", "see (not shown)", $"absent {SecretValue}", "absent hunter2",
            "open /o/controlplane.dev/queues/production", "see namespace/shop", "see of 2 running pods", "inspect",
            "open /k/rbac.authorization.k8s.io/clusterroles?q=gadgets", "follow .name a", "see Rules", "inspect",
            "open /o/core/namespaces/shop", "find #index a[href='/k/core/services?ns=shop']", "inspect",
            "open /packing", "find rect[data-href='/o/core/pods/shop/single']",
            "open /nodes", "see Memory used", "follow .name a", "see of the whole host", "see Kernel-Version",
            "find .rule.allocatable", "inspect",
            // The namespace picker, sorting, and a search for a kind and for an object.
            "open /k/core/configmaps", "see classified", "choose shop", "at /k/core/configmaps?ns=shop",
            "find tbody:not(:has-text('classified'))", "find tbody tr:first-child:has-text('kube-root-ca.crt')",
            "click Name", "find th[aria-sort=ascending]",
            "click Name", "find tbody tr:first-child:has-text('settings')",
            "click-link Services", "at /k/core/services?ns=shop",
            "open /", "press /", "type secrets", "press Enter", "at /k/core/secrets", "see token",
            "press /", "type svc web", "press Enter", "at /o/core/services/shop/web");

        var response = await kubectl.OkWithInputAsync(
            "{}", "create", "--raw", "/controlplane/v1/dashboard-links", "-f", "-", "--as", "reader");
        await browser.DoAsync($"log-in {JsonNode.Parse(response)!["link"]}");
        await InspectAllAsync(browser, "absent data-do", "absent data-shell");
        await browser.DoAsync(
            "open /k/core/configmaps", "see settings", "absent classified", "absent /k/core/secrets",
            "open /packing", "see You do not have permission to list nodes",
            "open /o/controlplane.dev/queues/production", "see cannot get resource",
            "open /o/rbac.authorization.k8s.io/clusterroles/view", "see cannot get resource",
            $"open /o/core/nodes/{Agent.AgentOptions.DefaultNodeName}", "see cannot get resource",
            "open /o/core/namespaces/shop", "absent data-do", "inspect",
            "open /o/core/secrets/shop/token", "see cannot get resource", "inspect");
    }

    private static async Task InspectAllAsync(Browser browser, params string[] onEachObject)
    {
        foreach (var (path, commands) in Pages)
        {
            await browser.DoAsync([$"open {path}", .. commands, "inspect", .. onEachObject]);
        }

        await browser.DoAsync("open /?q=<x-injected>", "inspect", "inspect-tabs");
    }
}
