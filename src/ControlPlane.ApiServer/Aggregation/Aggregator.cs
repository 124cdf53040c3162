using ControlPlane.ApiServer.Clients;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Pki;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Aggregation;

/// <summary>The parts that serve APIServices, as one server composes them.</summary>
internal sealed class Aggregator
{
    private readonly ApiPipeline _pipeline;
    private readonly AggregatedApiClient _remote;

    /// <param name="identity">Null if backends get no client certificate.</param>
    /// <param name="authorityPem">Returns the CAs of the cluster's client certificates.</param>
    public Aggregator(
        ApiPipeline pipeline,
        FrontProxyIdentity? identity,
        Func<string>? authorityPem,
        ILogger logger,
        CancellationToken stopping)
    {
        Services = new(pipeline.Context);
        _pipeline = pipeline;
        _remote = new(Services, pipeline.Context.Backends, identity);
        Proxy = new(Services, pipeline.Context.Backends, identity, stopping);
        var configMap = identity is null ? null
            : new AuthenticationConfigMap(pipeline, identity, authorityPem ?? (() => ""));
        Monitor = new(pipeline, Services, identity, configMap, logger);
    }

    public ApiServiceRegistry Services { get; }

    public AggregationProxy Proxy { get; }

    public AvailabilityMonitor Monitor { get; }

    public IExtensionClient ExtensionsOf(InProcessClient local) =>
        new ExtensionClient(local, () => _pipeline.Context.Kinds.Latest, Services, _remote);
}
