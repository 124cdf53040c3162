using ControlPlane.Api.Control;
using ControlPlane.Api.Resources;

namespace ControlPlane.Plugin;

/// <summary>Wraps a reconciler so that <see cref="PluginWatchdog"/> enforces a timeout on each call.</summary>
internal sealed class TimedReconciler<T, TReconciler> : IReconciler<T>
    where T : class, IResource<T>
    where TReconciler : IReconciler<T>, new()
{
    private readonly TReconciler _reconciler = new();

    public static string Name => TReconciler.Name;

    public static Interest Interest => TReconciler.Interest;

    public Plan Reconcile(T resource, World world)
    {
        using var call = PluginWatchdog.Track($"{T.Resource.Singular} {resource.Metadata.Name}");
        return _reconciler.Reconcile(resource, world);
    }
}
