using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.Definitions;

/// <summary>
/// Runs one informer per custom kind, started and stopped with its CRD. Used by controllers that watch every kind.
/// </summary>
internal sealed class CustomKindInformers : IController
{
    private readonly ControllerContext _context;
    private readonly Informer _definitions;
    private readonly Signal _changed = new();
    private readonly ConditionalWeakTable<ResourceObject, StrongBox<CustomDefinition?>> _read = [];
    private volatile ImmutableSortedDictionary<string, RunningInformer> _runningInformers =
        ImmutableSortedDictionary.Create<string, RunningInformer>(StringComparer.Ordinal);
    private Action<CacheChange> _onChange = _ => { };
    private Action _onKindSynced = () => { };

    public CustomKindInformers(ControllerContext context)
    {
        _context = context;
        _definitions = context.Informers.For(CustomResourceDefinition.Resource);
        _definitions.OnChange(_ => _changed.Set());
    }

    public string Name => "custom-kinds-controller";

    /// <summary>The running informers.</summary>
    public IEnumerable<Informer> Informers => _runningInformers.Values.Select(running => running.Informer);

    /// <summary>
    /// Lists the custom kinds at their storage versions. Reads from the API, because a cache may lack the newest CRDs.
    /// </summary>
    public static async Task<IReadOnlyList<ResourceDescriptor>> ReadAsync(
        IResourceClient client, CancellationToken cancellationToken)
    {
        var definitions = await client.ListAsync(CustomResourceDefinition.Resource, ListQuery.All, cancellationToken);
        return [.. definitions.Items.Select(item => CustomDefinition.Read(item)?.Stored)
            .OfType<ResourceDescriptor>()];
    }

    /// <summary>Returns the informer for a kind, ignoring the version, or null if no CRD defines the kind.</summary>
    public Informer? Find(GroupVersionKind kind)
    {
        foreach (var informer in Informers)
        {
            if (informer.Resource.Group == kind.Group && informer.Resource.Kind.Kind == kind.Kind) return informer;
        }

        return null;
    }

    /// <summary>Subscribes to changes of all custom objects. Must be called before the term starts.</summary>
    public void OnChange(Action<CacheChange> handler) => _onChange += handler;

    /// <summary>
    /// Registers a callback for when the informer of a new kind has synced. Must be called before the term starts.
    /// </summary>
    public void OnKindSynced(Action handler) => _onKindSynced += handler;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                await _changed.WaitAsync(cancellationToken);
                await UpdateAsync(cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The leadership term has ended.
        }
        finally
        {
            foreach (var running in _runningInformers.Values) await running.StopAsync();
        }
    }

    private async Task UpdateAsync(CancellationToken cancellationToken)
    {
        var definitions = _definitions.Cache;
        var wanted = definitions.All().Select(item => _read.GetValue(item, one => new(TryRead(one))).Value)
            .OfType<CustomDefinition>().ToDictionary(definition => definition.Name);
        var inherited = new Dictionary<string, IReadOnlyList<ResourceObject>>();
        foreach (var (name, running) in _runningInformers)
        {
            // A faulted informer rethrows here, which restarts the controllers.
            if (running.IsFaulted) await running.StopAsync();
            if (wanted.TryGetValue(name, out var definition) && definition.Fingerprint == running.Fingerprint)
            {
                wanted.Remove(name);
                continue;
            }

            _runningInformers = _runningInformers.Remove(name);
            await running.StopAsync();
            IReadOnlyList<ResourceObject> known = [.. running.Inherited, .. running.Informer.Cache.All()];
            if (wanted.ContainsKey(name)) inherited[name] = known;
            // A CRD is removed after its last object, but the informer may not have seen that object's deletion.
            else if (definitions.Get(null, name) is null) NotifyDeleted(known);
        }

        foreach (var (name, definition) in wanted)
        {
            var informer = _context.Informers.CreateFor(definition.Stored);
            informer.OnChange(_onChange);
            var running = new RunningInformer(definition.Fingerprint, informer, cancellationToken)
            {
                Inherited = inherited.GetValueOrDefault(name, []),
            };

            // Register before starting: a worker that dequeues an object and finds no informer treats the object as
            // deleted.
            _runningInformers = _runningInformers.Add(name, running);
            running.Start(_changed, OnInformerSynced);
        }
    }

    private CustomDefinition? TryRead(ResourceObject item)
    {
        try
        {
            return CustomDefinition.Read(item);
        }
        catch (Exception error)
        {
            _context.Logger.HandlerFailed(error, Name, item.Key);
            _context.Events.RecordFailure(Name, item.Key, item.Uid, error);
            return null;
        }
    }

    // Reports objects that were deleted between the old informer's stop and the new informer's first list.
    private void OnInformerSynced(RunningInformer running)
    {
        var cache = running.Informer.Cache;
        NotifyDeleted(running.Inherited.Where(known => cache.Get(known.Namespace, known.Name)?.Uid != known.Uid));
        running.Inherited = [];
        _onKindSynced();
    }

    private void NotifyDeleted(IEnumerable<ResourceObject> objects)
    {
        foreach (var gone in objects) _onChange(new(gone, null));
    }

    /// <summary>A running informer.</summary>
    private sealed class RunningInformer(string fingerprint, Informer informer, CancellationToken cancellationToken)
    {
        private readonly CancellationTokenSource _stopping =
            CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);

        private Task _running = Task.CompletedTask;

        public bool IsFaulted => _running.IsFaulted;

        public string Fingerprint => fingerprint;

        public Informer Informer => informer;

        /// <summary>
        /// The objects cached by previous informers of the kind. Cleared once this informer has synced.
        /// </summary>
        public IReadOnlyList<ResourceObject> Inherited { get; set; } = [];

        /// <param name="faulted">Set if the informer faults.</param>
        /// <param name="listed">Called after the initial list.</param>
        public void Start(Signal faulted, Action<RunningInformer> listed)
        {
            _running = informer.RunAsync(_stopping.Token);
            _ = _running.ContinueWith(
                _ => faulted.Set(), CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted,
                TaskScheduler.Default);
            _ = informer.WhenSynced(_stopping.Token).ContinueWith(
                _ => listed(this), CancellationToken.None, TaskContinuationOptions.OnlyOnRanToCompletion,
                TaskScheduler.Default);
        }

        public async Task StopAsync()
        {
            await _stopping.CancelAsync();
            await _running;
            _stopping.Dispose();
        }
    }
}
