using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Health.Objects;

namespace ControlPlane.Health.Surveys;

/// <summary>
/// Names the Ingresses that are closed or without a proxy. It reads their annotations itself, so that a
/// new binary can check a cluster before its upgrade.
/// </summary>
internal sealed class IngressCheck(List<IngressView> served, IEnumerable<Event> warnings)
{
    // The first Ingress starts the proxy.
    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(1);

    private readonly ILookup<string?, Event> _causes = warnings
        .Where(one => IngressProblems.IsObstacle(one.Reason))
        .OrderByDescending(ClusterSnapshot.TimeOf).ToLookup(one => one.InvolvedObject.Uid);

    private readonly Dictionary<string, IngressView> _owners = BuiltInIngress.OwnersOfHosts(served);

    private List<Finding> Unserved { get; init; } = [];

    public static Task<IEnumerable<Finding>> RunAsync(
        IResourceClient client, TimeProvider time, CancellationToken cancellationToken) => ObjectReads.RunAsync(
        async stop => (await ReadAsync(client, stop)).Find(time.GetUtcNow()),
        error => [ObjectReads.NotChecked(error).ToFinding(DoctorCheck.Network)], cancellationToken);

    private static async Task<IngressCheck> ReadAsync(IResourceClient client, CancellationToken stop)
    {
        var ingresses = await client.ListAsync<IngressView>(ListQuery.All, stop);
        if (ingresses.Count == 0) return new([], []);
        var classes = await client.ListAsync<IngressClassView>(ListQuery.All, stop);
        var settings = await client.GetSettingsAsync(stop);
        var served = BuiltInIngress.Select(ingresses, classes, settings);
        var unserved = from ingress in ingresses
                       let cause = BuiltInIngress.FindMissingClass(ingress, classes, settings)
                       where cause is not null
                       select About(ingress, "is not served", cause) with { IsError = false };
        var query = new ListQuery(null, FieldSelector: "involvedObject.kind=Ingress,type=Warning");
        return new(served, await client.ListAsync<Event>(query, stop))
        {
            Unserved = [.. unserved],
        };
    }

    public IEnumerable<Finding> Find(DateTimeOffset now)
    {
        foreach (var finding in Unserved) yield return finding;
        foreach (var ingress in served)
        {
            foreach (var denial in DenialsOf(ingress)) yield return denial;
            if (ingress.Status?.LoadBalancer?.Ingress is [_, ..]) continue;
            var cause = _causes[ingress.Metadata.Uid].FirstOrDefault();
            if (cause is null && now - ingress.Metadata.CreationTimestamp < StartTimeout) continue;
            var remedy = cause?.Message
                ?? $"see: kubectl -n {BuiltInIngress.Namespace} describe pod {BuiltInIngress.Name}";
            yield return About(ingress, "has no address, because no ready proxy serves it", remedy) with
            {
                IsError = cause?.Reason == "PortUnavailable",
            };
        }
    }

    private static Finding About(IngressView ingress, string what, string remedy) => new(DoctorCheck.Network,
        IsError: true, $"ingress {ingress.Metadata.Namespace}/{ingress.Metadata.Name} {what}", remedy);

    private IEnumerable<Finding> DenialsOf(IngressView ingress)
    {
        bool IsOwnHost(string host) =>
            _owners.GetValueOrDefault(host)?.Metadata.Namespace == ingress.Metadata.Namespace;
        return IngressPolicy.Of(ingress, IsOwnHost).Denials
            .Select(denial => About(ingress, $"responds with 403: {denial}", AnnotationProblem.DenialRemedy));
    }
}
