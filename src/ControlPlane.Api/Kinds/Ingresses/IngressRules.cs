using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Ingresses;

internal sealed class IngressRules() : KindRules(hasStatus: true, hasGeneration: true)
{
    private const int HostsShownMax = 3;

    // The legacy annotation that predates spec.ingressClassName.
    internal const string LegacyClassAnnotation = "kubernetes.io/ingress.class";

    public override void Admit(JsonObject document, bool isNew, Surroundings others)
    {
        var spec = document.ObjectOrNew("spec");
        if (!isNew || spec.Has("ingressClassName")) return;
        if (document.At("metadata", "annotations", LegacyClassAnnotation) is not null) return;
        if (IngressClassRules.DefaultOne.FindName(others) is { } chosen) spec["ingressClassName"] = chosen;
    }

    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        document["status"] = new JsonObject { ["loadBalancer"] = new JsonObject() };
    }

    internal override void Check(ObjectCheck document)
    {
        AcmeHost.Validate(document);
        var spec = document.ChildOrEmpty("spec");
        var backend = spec.Child("defaultBackend");
        if (backend is null && spec.Count("rules") == 0)
        {
            spec.Invalid("", spec.Value, "either `defaultBackend` or `rules` must be specified");
        }

        if (backend is not null) IngressBackends.Validate(backend);
        spec.Syntax("ingressClassName", ObjectNames.Dns1123SubdomainProblem);
        foreach (var rule in spec.Items("rules")) CheckRule(rule);
        foreach (var tls in spec.Items("tls"))
        {
            tls.Syntax("secretName", ObjectNames.Dns1123SubdomainProblem);
            tls.Syntax("hosts", HostProblem);
        }
    }

    internal override void CheckStatus(ObjectCheck document) => LoadBalancerStatusValidation.Validate(document);

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        Cell.OrNone(document.Text("spec", "ingressClassName")),
        Hosts(document),
        string.Join(',', document.Items("status", "loadBalancer", "ingress")
            .Select(point => point.TryGetText(out var address, "ip") ? address : point.Text("hostname"))),
        document.Count("spec", "tls") > 0 ? "80, 443" : "80",
        Cell.Age(document, now),
    ];

    private static void CheckRule(ObjectCheck rule)
    {
        if (rule.Text("host").Length > 0) rule.Syntax("host", HostProblem);
        if (rule.Child("http") is not { } http) return;
        if (http.Count("paths") == 0) http.Required("paths");
        foreach (var route in http.Items("paths"))
        {
            IngressBackends.ValidateRoute(route);
        }
    }

    private static string? HostProblem(string host) => NetworkAddress.TryParse(host, out _)
        ? "must be a DNS name, not an IP address"
        : ObjectNames.Dns1123SubdomainProblem(host.StartsWith("*.", StringComparison.Ordinal) ? host[2..] : host);

    // As kube-apiserver prints them: the first three hosts and a count of the rest.
    private static string Hosts(JsonObject document)
    {
        var rules = document.Items("spec", "rules").ToList();
        var hosts = rules.Take(HostsShownMax).Select(rule => rule.Text("host")).Where(host => host.Length > 0).ToList();
        if (hosts.Count == 0) return "*";
        var shown = string.Join(',', hosts);
        return rules.Count > HostsShownMax ? $"{shown} + {rules.Count - HostsShownMax} more..." : shown;
    }
}
