using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Context;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Runs each stage of the plug-ins that handle a request, in the order given. Thread-safe.</summary>
internal sealed class AdmissionChain(PipelineContext context, ImmutableArray<AdmissionPlugin> plugins)
{
    // Keyed by names, so that it does not retain the schemas of deleted CRDs.
    private readonly ConcurrentDictionary<(string, string, string?, AdmissionOperation), AdmissionPlugin[]> _byTarget =
        new();

    public PipelineContext Context => context;

    /// <summary>The only gate of the fast paths: returns whether no plug-in needs to see such a write.</summary>
    public bool AllowsFastPath(StoreView view, in AdmissionTarget target)
    {
        foreach (var plugin in For(target))
        {
            if (plugin.BlocksFastPath(view, target)) return false;
        }

        return true;
    }

    public bool NeedsAsync(AdmissionRequest request)
    {
        foreach (var plugin in For(request.Target))
        {
            if (plugin.NeedsAsync(request)) return true;
        }

        return false;
    }

    public void Mutate(AdmissionRequest request)
    {
        foreach (var plugin in For(request.Target)) plugin.Mutate(request);
        request.IsMutated = true;
    }

    public async Task MutateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        var before = request.Object?.DeepClone();
        foreach (var plugin in For(request.Target)) await plugin.MutateAsync(request, cancellationToken);
        if (JsonNode.DeepEquals(before, request.Object)) return;
        request.BeforeWebhooks = before;
        // As in Kubernetes, an injected container gets the same defaults as the others.
        request.Normalize();
        Mutate(request);
    }

    public void Allocate(AdmissionRequest request)
    {
        foreach (var plugin in For(request.Target)) plugin.Allocate(request);
    }

    public void Validate(AdmissionRequest request)
    {
        foreach (var plugin in For(request.Target)) plugin.Validate(request);
    }

    public async Task ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        foreach (var plugin in For(request.Target)) await plugin.ValidateAsync(request, cancellationToken);
    }

    public void Commit(AdmissionRequest request)
    {
        foreach (var plugin in For(request.Target)) plugin.Commit(request);
    }

    /// <summary>Runs the mutating and validating stages for a request that stores nothing.</summary>
    public async Task AdmitAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        Mutate(request);
        await MutateAsync(request, cancellationToken);
        Validate(request);
        await ValidateAsync(request, cancellationToken);
    }

    private AdmissionPlugin[] For(in AdmissionTarget target) => _byTarget.GetOrAdd(
        (target.Resource.QualifiedName, target.Resource.Version, target.Subresource, target.Operation),
        static (_, state) => [.. state.plugins.Where(plugin => plugin.Handles(state.target))], (plugins, target));
}
