using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.ApiServer.Backends;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Discovery;
using ControlPlane.ApiServer.DynamicAdmission;

namespace ControlPlane.ApiServer.Aggregation;

/// <summary>The <c>Available</c> condition of an APIService.</summary>
internal sealed record Availability(bool IsAvailable, string Reason, string Message);

/// <summary>An APIService as it is stored.</summary>
/// <param name="Backend">Its <c>Service</c> is null for a local APIService.</param>
internal sealed record ApiService(
    string Name, string Uid, RemoteApi Api, BackendAddress Backend, Availability Availability)
{
    public ApiException Unavailable(string cause) => ApiErrors.ServiceUnavailable(
        $"APIService {Name} is unavailable: {cause}; see: kubectl describe apiservice {Name}");
}

/// <summary>What this server last found out about an APIService.</summary>
/// <param name="Resources">As in <see cref="RemoteApi"/>.</param>
internal sealed record ProbeOutcome(
    ApiService Target, long Timestamp, Availability Availability, string? Resources = null, string? OpenApiUrl = null)
{
    public bool IsAbout(ApiService service) => Target.Uid == service.Uid && Target.Backend == service.Backend;
}

/// <summary>The registered APIServices and their state. Thread-safe; only the monitor writes to it.</summary>
internal sealed class ApiServiceRegistry(PipelineContext context)
{
    public static readonly ResourceDescriptor Resource =
        KindTable.Served.Get(new("apiregistration.k8s.io", "v1", "APIService"));

    // The one built-in group that an APIService may replace, and only while it is available.
    private const string MetricsGroup = "metrics.k8s.io";

    private readonly StoreCache<ImmutableArray<ApiService>> _services =
        new(context, [Resource], view => [.. context.Documents(view, Resource).Select(Read)]);

    private volatile ImmutableDictionary<string, ProbeOutcome> _probes =
        ImmutableDictionary<string, ProbeOutcome>.Empty;

    public ImmutableArray<ApiService> All => _services.Latest;

    /// <summary>The group versions that requests are proxied for.</summary>
    public ImmutableArray<RemoteApi> Remote => All.IsEmpty ? [] :
    [
        .. All.Where(IsProxied).Select(service => ProbeOf(service) is { } probe
            ? service.Api with { Resources = probe.Resources, OpenApiUrl = probe.OpenApiUrl }
            : service.Api),
    ];

    /// <summary>Returns the APIService that requests for a group version are proxied to, or null.</summary>
    public ApiService? Find(string group, string version)
    {
        foreach (var service in All)
        {
            if (service.Api.Group == group && service.Api.Version == version && IsProxied(service)) return service;
        }

        return null;
    }

    /// <summary>A server that cannot reach the backend must not disable it for a server that can.</summary>
    public bool IsAvailable(ApiService service) =>
        service.Availability.IsAvailable || ProbeOf(service) is { Availability.IsAvailable: true };

    /// <exception cref="ApiException">503.</exception>
    public void RequireAvailable(ApiService service)
    {
        if (IsAvailable(service)) return;
        var cause = service.Availability.Message;
        throw service.Unavailable(cause is "" ? "not checked yet" : cause);
    }

    public ProbeOutcome? ProbeOf(ApiService service) =>
        _probes.GetValueOrDefault(service.Name) is { } probe && probe.IsAbout(service) ? probe : null;

    /// <summary>Stores new results and drops those of deleted APIServices.</summary>
    public void Record(IEnumerable<ProbeOutcome> probes) => _probes = _probes
        .SetItems(probes.Select(probe => KeyValuePair.Create(probe.Target.Name, probe)))
        .RemoveRange(_probes.Keys.Except(All.Select(service => service.Name)));

    private static ApiService Read(JsonObject document)
    {
        var spec = document.Object("spec");
        var condition = document.Items("status", "conditions").FirstOrDefault(one => one.Text("type") == "Available");
        return new(
            document.Text("metadata", "name"),
            document.Text("metadata", "uid"),
            new RemoteApi(spec.Text("group"), spec.Text("version"), spec.Number("groupPriorityMinimum") ?? 0,
                spec.Number("versionPriority") ?? 0, null, null),
            BackendAddress.Of(spec),
            new Availability(condition.Text("status") == "True", condition.Text("reason"), condition.Text("message")));
    }

    private bool IsProxied(ApiService service) => service.Backend.Service is not null
        && (service.Api.Group == MetricsGroup ? IsAvailable(service) : !ResourceFacts.HasGroup(service.Api.Group));
}
