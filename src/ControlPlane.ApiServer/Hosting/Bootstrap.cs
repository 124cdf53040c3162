using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PriorityClasses;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Views;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Writes;
using ControlPlane.Replica;
using ControlPlane.Store.States;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>
/// Creates the objects that every cluster has: system namespaces and priority classes, the default StorageClass, queue
/// and roles, and the servers' endpoints. Every server runs it at startup.
/// </summary>
internal sealed partial class Bootstrap(
    ApiPipeline pipeline, Func<string> advertisedAddress, RangeSettings ranges, ILogger logger)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    private volatile bool _isDone;
    private EndpointPublisher? _endpoints;

    /// <summary>True once all objects exist.</summary>
    public bool IsDone => _isDone;

    /// <inheritdoc cref="ApiServerOptions.InitialSettings"/>
    public IReadOnlyDictionary<string, string> InitialSettings { get; init; } = new Dictionary<string, string>();

    private ClusterRanges CurrentRanges => StoredRanges.Of(pipeline.Context.Store.Latest);

    /// <summary>Creates the objects, retrying while the cluster has no leader.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var attempts = 0;
        while (true)
        {
            try
            {
                foreach (var name in NamespaceLifecycle.System)
                {
                    await EnsureAsync(
                        new(Namespace.Resource, null, name), () => NamespaceDocument(name), cancellationToken);
                }

                await SeedFeaturesAsync(cancellationToken);
                await EnsurePriorityAsync("system-node-critical", 2_000_001_000, cancellationToken);
                await EnsurePriorityAsync("system-cluster-critical", 2_000_000_000, cancellationToken);
                await EnsureAsync(
                    new(StorageClass.Resource, null, "local"), StorageClassDocument, cancellationToken);
                await TryEnsureQueueAsync(cancellationToken);
                await RoleBootstrap.RunAsync(pipeline.Context, cancellationToken);
                await PublishRangesAsync(cancellationToken);
                await PublishAddressAsync(cancellationToken);
                _isDone = true;
                return;
            }
            catch (Exception exception) when (exception is ApiException or StoreUnavailableException)
            {
                // Expected while the servers start one by one, so log only if it persists.
                if (++attempts % 25 == 0) LogWaiting(logger, exception.Message);
                await Task.Delay(RetryDelay, cancellationToken);
            }
        }
    }

    /// <summary>Keeps the servers' endpoints current until canceled. Call it after <see cref="RunAsync"/>.</summary>
    public Task MaintainEndpointsAsync(CancellationToken cancellationToken) =>
        _endpoints?.RunAsync(cancellationToken) ?? Task.CompletedTask;

    // The queue also works without its object, but then no list shows its share. A full store or an admission webhook
    // must not keep an upgraded server unready for that.
    private async Task TryEnsureQueueAsync(CancellationToken cancellationToken)
    {
        try
        {
            await EnsureAsync(new(Queue.Resource, null, Queue.DefaultName), QueueDocument, cancellationToken);
        }
        catch (ApiException rejection) when (rejection.Status.Code is not (503 or 504))
        {
            logger.LogWarning("cannot create the Queue default until the next start: {Reason}", rejection.Message);
        }
    }

    private static JsonObject QueueDocument() => new()
    {
        ["apiVersion"] = Queue.Resource.Kind.ApiVersion,
        ["kind"] = "Queue",
        ["metadata"] = new JsonObject { ["name"] = Queue.DefaultName },
        ["spec"] = new JsonObject { ["tier"] = "standard", ["weight"] = 1 },
    };

    private Task EnsurePriorityAsync(string name, long value, CancellationToken cancellationToken) =>
        EnsureAsync(new(PriorityClass.Resource, null, name), () => PriorityDocument(name, value), cancellationToken);

    private async Task EnsureAsync(ResourceKey key, Func<JsonObject> document, CancellationToken cancellationToken)
    {
        if (pipeline.Context.Store.Latest.Find(key.Resource, key.Namespace, key.Name) is not null) return;
        try
        {
            await pipeline.CreateAsync(key.Resource, key.Namespace, document, Request(), cancellationToken);
        }
        catch (ApiException exception) when (exception.IsAlreadyExists)
        {
            // Another server created it first.
            return;
        }
    }

    // A cluster is new until it has an object that a later step creates, so a crash cannot skip this step.
    private async Task SeedFeaturesAsync(CancellationToken cancellationToken)
    {
        static bool IsNew(StoreView view) => view.Find(PriorityClass.Resource, null, "system-node-critical") is null
            && view.Find(Service.Resource, "default", "kubernetes") is null;

        // A joining server's local state may be behind, so confirm with a linearizable read.
        var store = pipeline.Context.Store;
        if (!IsNew(store.Latest) || !IsNew(await store.ReadAsync(cancellationToken))) return;
        var data = new JsonObject { [ClusterSettings.VersionLevelKey] = $"{VersionLevel.Current}" };
        foreach (var feature in ClusterFeature.All) data[feature.Name] = "true";
        foreach (var (key, value) in InitialSettings) data[key] = value;
        await EnsureAsync(ClusterFeature.Key, () => new()
        {
            ["apiVersion"] = "v1",
            ["kind"] = "ConfigMap",
            ["metadata"] = new JsonObject { ["name"] = ClusterFeature.Key.Name },
            ["data"] = data.DeepClone(),
        }, cancellationToken);
    }

    // Must run before the `kubernetes` Service is created, because that Service marks the cluster as existing.
    private async Task PublishRangesAsync(CancellationToken cancellationToken)
    {
        if (ranges != new RangeSettings())
        {
            var view = await pipeline.Context.Store.ReadAsync(cancellationToken);
            var isNew = view.Find(Service.Resource, "default", "kubernetes") is null;
            var first = isNew ? ranges.ForNewCluster() : ClusterRanges.Default;
            await EnsureAsync(StoredRanges.Key, () => new()
            {
                ["apiVersion"] = "v1",
                ["kind"] = "ConfigMap",
                ["metadata"] = new JsonObject { ["name"] = StoredRanges.Key.Name },
                ["data"] = first.ToData(),
            }, cancellationToken);
            await AddRangesAsync(cancellationToken);
        }

        await EnsureAsync(new(ClusterRanges.ServiceCidrs, null, "kubernetes"), () => new()
        {
            ["apiVersion"] = "networking.k8s.io/v1",
            ["kind"] = "ServiceCIDR",
            ["metadata"] = new JsonObject { ["name"] = "kubernetes" },
            ["spec"] = new JsonObject { ["cidrs"] = new JsonArray(CurrentRanges.Services.ToString()) },
        }, cancellationToken);
    }

    private async Task AddRangesAsync(CancellationToken cancellationToken)
    {
        try
        {
            await pipeline.ChangeAsync(StoredRanges.Key, null, Request(), existing =>
            {
                var updated = (JsonObject)existing.DeepClone();
                updated["data"] = ranges.AddTo(ClusterRanges.Read(existing.Object("data"))).ToData();
                return updated;
            }, cancellationToken);
        }
        catch (FormatException conflict)
        {
            LogRangeIgnored(logger, conflict.Message);
        }

        var current = CurrentRanges;
        var wanted = ranges.ForNewCluster();
        if (ranges.NodeMaskSize is not null && wanted.NodePrefixLength != current.NodePrefixLength)
        {
            LogRangeIgnored(logger, $"--node-cidr-mask-size cannot change; the cluster has {current.NodePrefixLength}");
        }

        if (ranges.ServiceRange is not null && wanted.Services != current.Services)
        {
            LogRangeIgnored(logger, $"--service-cluster-ip-range cannot change; the cluster has {current.Services}. "
                + "Create a ServiceCIDR to add a range");
        }
    }

    private async Task PublishAddressAsync(CancellationToken cancellationToken)
    {
        var address = advertisedAddress();
        var colon = address.LastIndexOf(':');
        if (colon < 0 || !int.TryParse(address.AsSpan(colon + 1), out var port)) return;
        var host = address[..colon].Trim('[', ']');
        _endpoints = new(pipeline, pipeline.Context.Store, host, port, Request);
        await _endpoints.PublishAsync(cancellationToken);
        await EnsureAsync(
            new(Service.Resource, "default", "kubernetes"), () => ServiceDocument(port), cancellationToken);
    }

    private JsonObject ServiceDocument(int port) => new()
    {
        ["apiVersion"] = "v1",
        ["kind"] = "Service",
        ["metadata"] = new JsonObject
        {
            ["name"] = "kubernetes",
            ["namespace"] = "default",
            ["labels"] = new JsonObject { ["component"] = "apiserver", ["provider"] = "kubernetes" },
        },
        ["spec"] = new JsonObject
        {
            ["clusterIP"] = CurrentRanges.ApiAddress,
            ["ports"] = new JsonArray(new JsonObject
            {
                ["name"] = "https",
                ["port"] = 443,
                ["targetPort"] = port,
                ["protocol"] = "TCP",
            }),
        },
    };

    private static JsonObject NamespaceDocument(string name) => new()
    {
        ["apiVersion"] = "v1",
        ["kind"] = "Namespace",
        ["metadata"] = new JsonObject { ["name"] = name },
    };

    // The first pod that uses a claim selects the node, and a directory needs no resizing.
    private static JsonObject StorageClassDocument() => new()
    {
        ["apiVersion"] = "storage.k8s.io/v1",
        ["kind"] = "StorageClass",
        ["metadata"] = new JsonObject
        {
            ["name"] = "local",
            ["annotations"] = new JsonObject { [StorageClass.DefaultAnnotation] = "true" },
        },
        ["provisioner"] = StorageClass.Local,
        ["reclaimPolicy"] = "Delete",
        ["volumeBindingMode"] = "WaitForFirstConsumer",
        ["allowVolumeExpansion"] = true,
    };

    private static JsonObject PriorityDocument(string name, long value) => new()
    {
        ["apiVersion"] = "scheduling.k8s.io/v1",
        ["kind"] = "PriorityClass",
        ["metadata"] = new JsonObject { ["name"] = name },
        ["value"] = value,
        ["description"] = "Used for system critical pods that must not be moved from their current node.",
    };

    private static WriteRequest Request() =>
        new(Caller.Server, FieldValidation.Ignore, DryRun: false, []) { IsBootstrap = true };

    [LoggerMessage(Level = LogLevel.Warning, Message = "Ignoring an address range setting: {Reason}")]
    private static partial void LogRangeIgnored(ILogger logger, string reason);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Waiting for the store: {Reason}")]
    private static partial void LogWaiting(ILogger logger, string reason);
}
