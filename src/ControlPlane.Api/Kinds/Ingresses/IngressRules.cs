using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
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

    internal override void ValidateKind(JsonObject document, FieldErrors errors)
    {
        var spec = document.Object("spec") ?? [];
        var backend = spec.Object("defaultBackend");
        if (backend is null && spec.Count("rules") == 0)
        {
            errors.Invalid("spec", Fields.Show(spec), "either `defaultBackend` or `rules` must be specified");
        }

        if (backend is not null) IngressBackends.Validate(backend, "spec.defaultBackend", errors);
        if (spec.TextOrNull("ingressClassName") is { } name
            && ObjectNames.Dns1123SubdomainProblem(name) is { } problem)
        {
            errors.Invalid("spec.ingressClassName", Fields.Show(name), problem);
        }

        var index = 0;
        foreach (var rule in spec.Items("rules")) CheckRule(rule, $"spec.rules[{index++}]", errors);
        foreach (var tls in ObjectCheck.Of(document, errors).ChildOrEmpty("spec").Items("tls"))
        {
            tls.Syntax("secretName", ObjectNames.Dns1123SubdomainProblem);
            var hosts = tls.Value.Texts("hosts");
            for (var i = 0; i < hosts.Count; i++) CheckHost(hosts[i], tls.PathOf($"hosts[{i}]"), errors);
        }
    }

    public override void ValidateStatus(JsonObject document, FieldErrors errors) =>
        LoadBalancerStatusValidation.Validate(ObjectCheck.Of(document, errors));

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

    private static void CheckRule(JsonObject rule, string path, FieldErrors errors)
    {
        if (rule.TryGetText(out var host, "host")) CheckHost(host, $"{path}.host", errors);
        if (rule.Object("http") is not { } http) return;
        if (http.Count("paths") == 0) errors.Required($"{path}.http.paths");
        var index = 0;
        foreach (var route in http.Items("paths"))
        {
            IngressBackends.ValidateRoute(route, $"{path}.http.paths[{index++}]", errors);
        }
    }

    private static void CheckHost(string host, string path, FieldErrors errors)
    {
        if (NetworkAddress.TryParse(host, out _))
        {
            errors.Invalid(path, Fields.Show(host), "must be a DNS name, not an IP address");
        }
        else if (ObjectNames.Dns1123SubdomainProblem(host.StartsWith("*.", StringComparison.Ordinal) ? host[2..] : host)
            is { } problem)
        {
            errors.Invalid(path, Fields.Show(host), problem);
        }
    }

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
