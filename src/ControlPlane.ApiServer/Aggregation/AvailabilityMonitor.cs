using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Administration;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Backends;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Pki;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Aggregation;

/// <summary>
/// Fetches the discovery documents of aggregated APIs and maintains their <c>Available</c> condition. As in Kubernetes,
/// every server runs it.
/// </summary>
internal sealed partial class AvailabilityMonitor(
    ApiPipeline pipeline,
    ApiServiceRegistry services,
    FrontProxyIdentity? identity,
    AuthenticationConfigMap? configMap,
    ILogger logger)
{
    // Without APIServices, a round is two lookups in memory.
    private static readonly TimeSpan RoundPeriod = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan AvailablePeriod = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan UnavailablePeriod = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(5);

    // The user that kube-apiserver probes as.
    private static readonly Caller Prober = new("system:kube-aggregator", [Caller.Masters]);

    private TimeProvider Time => pipeline.Context.Time;

    /// <summary>Runs until canceled. The system namespaces must exist.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            if (configMap is not null) await TryAsync(() => configMap.EnsureAsync(stopping), stopping);
            if (services.All.Any(IsDue)) await TryAsync(() => CheckAsync(stopping), stopping);
            await Time.WaitForRoundAsync(RoundPeriod, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task TryAsync(Func<Task> step, CancellationToken stopping)
    {
        try
        {
            await step();
        }
        catch (Exception exception)
        {
            // The next round tries again. Another server's write or an election is no reason to log.
            if (stopping.IsCancellationRequested || exception is StoreUnavailableException
                or ApiException { Status.Code: 404 or 409 or 503 or 504 })
            {
                return;
            }

            LogFailed(logger, exception.Message);
            await Task.Delay(AvailablePeriod, Time, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private bool IsDue(ApiService service) => services.ProbeOf(service) is not { } last
        || Time.GetElapsedTime(last.Timestamp) >= (last.Availability.IsAvailable ? AvailablePeriod : UnavailablePeriod);

    private async Task CheckAsync(CancellationToken cancellationToken)
    {
        var probes = await Task.WhenAll(services.All.Where(IsDue).Select(one => ProbeAsync(one, cancellationToken)));
        services.Record(probes);
        await Task.WhenAll(probes.Where(probe => probe.Availability != probe.Target.Availability)
            .Select(probe => ReportAsync(probe, cancellationToken)));
    }

    private async Task<ProbeOutcome> ProbeAsync(ApiService service, CancellationToken cancellationToken)
    {
        if (service.Backend.Service is not { } target)
        {
            return Result(true, "Local", "Local APIServices are always available");
        }

        if (pipeline.Context.Store.Latest.Find(Service.Resource, target.Namespace, target.Name) is null)
        {
            return Result(false, "ServiceNotFound", $"service/{target.Name} in \"{target.Namespace}\" is not present");
        }

        try
        {
            var path = $"apis/{service.Api.Group}/{service.Api.Version}";
            var resources = await GetAsync(service, $"/{path}", cancellationToken);
            var schema = await FindSchemaAsync(service, path, cancellationToken);
            return Result(true, "Passed", "all checks passed") with
            {
                Resources = resources.ToJsonString(),
                OpenApiUrl = schema,
            };
        }
        catch (BackendException failure)
        {
            return failure.GetBaseException() is ApiException cause && cause.HasCause(StatusCauses.NoEndpoints)
                ? Result(false, "MissingEndpoints", $"{cause.Message} in \"{target.Namespace}\"")
                : Result(false, "FailedDiscoveryCheck", $"failing or missing response: {failure.Message}");
        }

        ProbeOutcome Result(bool isAvailable, string reason, string message) =>
            new(service, Time.GetTimestamp(), new Availability(isAvailable, reason, message));
    }

    // OpenAPI is optional. Clients follow the URL, so it must stay within the API's own path.
    private async Task<string?> FindSchemaAsync(ApiService service, string path, CancellationToken cancellationToken)
    {
        try
        {
            var url = (await GetAsync(service, "/openapi/v3", cancellationToken))
                .Text("paths", path, "serverRelativeURL");
            return url.Split('?')[0] == $"/openapi/v3/{path}" ? url : null;
        }
        catch (BackendException)
        {
            return null;
        }
    }

    private async Task<JsonObject> GetAsync(ApiService service, string path, CancellationToken cancellationToken)
    {
        var body = await pipeline.Context.Backends.SendAsync(
            service.Backend, identity?.Client, path, null, headers => RemoteUserHeaders.Set(headers, Prober),
            ProbeTimeout, cancellationToken);
        try
        {
            return DocumentReader.Parse(body, []);
        }
        catch (ApiException invalid)
        {
            throw new BackendException($"{path} is not a JSON object: {invalid.Message}");
        }
    }

    private Task ReportAsync(ProbeOutcome probe, CancellationToken cancellationToken) => pipeline.ChangeAsync(
        new(ApiServiceRegistry.Resource, null, probe.Target.Name), "status",
        new(Caller.Server, FieldValidation.Ignore, DryRun: false, []), existing =>
        {
            var status = probe.Availability.IsAvailable ? "True" : "False";
            var since = existing.Items("status", "conditions")
                .FirstOrDefault(one => one.Text("type") == "Available" && one.Text("status") == status)
                .TextOrNull("lastTransitionTime");
            var updated = (JsonObject)existing.DeepClone();
            updated.Metadata()["uid"] = probe.Target.Uid;
            updated.SetCondition(new JsonObject
            {
                ["type"] = "Available",
                ["status"] = status,
                ["lastTransitionTime"] = since ?? Timestamps.Format(pipeline.Context.Now),
                ["reason"] = probe.Availability.Reason,
                ["message"] = probe.Availability.Message,
            });
            return updated;
        }, cancellationToken);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Cannot update the state of aggregated APIs: {Reason}")]
    private static partial void LogFailed(ILogger logger, string reason);
}
