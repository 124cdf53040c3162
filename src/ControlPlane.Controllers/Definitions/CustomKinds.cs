using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Resources;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.Definitions;

/// <summary>
/// Runs one informer per custom kind, started and stopped with its CRD. Used by controllers that watch every kind.
/// </summary>
internal sealed class CustomKinds : IController
{
    private readonly ControllerContext _context;
    private readonly Informer _definitions;
    private readonly SemaphoreSlim _changed = new(0);
    private readonly ConditionalWeakTable<ResourceObject, StrongBox<CustomDefinition?>> _read = [];
    private volatile ImmutableSortedDictionary<string, Followed> _followed =
        ImmutableSortedDictionary.Create<string, Followed>(StringComparer.Ordinal);
    private Action<CacheChange> _follow = _ => { };
    private Action _joined = () => { };

    public CustomKinds(ControllerContext context)
    {
        _context = context;
        _definitions = context.Informers.For(CustomResourceDefinition.Resource);
        _definitions.OnChange(_ => _changed.Release());
    }

    public string Name => "custom-kinds-controller";

    /// <summary>The running informers.</summary>
    public IEnumerable<Informer> Informers => _followed.Values.Select(followed => followed.Informer);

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
    public void OnChange(Action<CacheChange> handler) => _follow += handler;

    /// <summary>
    /// Registers a callback for when the informer of a new kind has synced. Must be called before the term starts.
    /// </summary>
    public void OnJoined(Action handler) => _joined += handler;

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
            foreach (var followed in _followed.Values) await followed.StopAsync();
        }
    }

    private async Task UpdateAsync(CancellationToken cancellationToken)
    {
        var definitions = _definitions.Cache;
        var wanted = definitions.All().Select(item => _read.GetValue(item, one => new(TryRead(one))).Value)
            .OfType<CustomDefinition>().ToDictionary(definition => definition.Name);
        var inherited = new Dictionary<string, IReadOnlyList<ResourceObject>>();
        foreach (var (name, followed) in _followed)
        {
            // A faulted informer rethrows here, which restarts the controllers.
            if (followed.HasFallen) await followed.StopAsync();
            if (wanted.TryGetValue(name, out var definition) && definition.Fingerprint == followed.Fingerprint)
            {
                wanted.Remove(name);
                continue;
            }

            _followed = _followed.Remove(name);
            await followed.StopAsync();
            IReadOnlyList<ResourceObject> known = [.. followed.Inherited, .. followed.Informer.Cache.All()];
            if (wanted.ContainsKey(name)) inherited[name] = known;
            // A CRD is removed after its last object, but the informer may not have seen that object's deletion.
            else if (definitions.Get(null, name) is null) TellGone(known);
        }

        foreach (var (name, definition) in wanted)
        {
            var informer = _context.Informers.MakeFor(definition.Stored);
            informer.OnChange(_follow);
            var followed = new Followed(definition.Fingerprint, informer, cancellationToken)
            {
                Inherited = inherited.GetValueOrDefault(name, []),
            };

            // Register before starting: a worker that dequeues an object and finds no informer treats the object as
            // deleted.
            _followed = _followed.Add(name, followed);
            followed.Start(_changed, Join);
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
    private void Join(Followed followed)
    {
        var cache = followed.Informer.Cache;
        TellGone(followed.Inherited.Where(known => cache.Get(known.Namespace, known.Name)?.Uid != known.Uid));
        followed.Inherited = [];
        _joined();
    }

    private void TellGone(IEnumerable<ResourceObject> objects)
    {
        foreach (var gone in objects) _follow(new(gone, null));
    }

    /// <summary>A running informer.</summary>
    private sealed class Followed(string fingerprint, Informer informer, CancellationToken cancellationToken)
    {
        private readonly CancellationTokenSource _stopping =
            CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);

        private Task _running = Task.CompletedTask;

        public bool HasFallen => _running.IsFaulted;

        public string Fingerprint => fingerprint;

        public Informer Informer => informer;

        /// <summary>
        /// The objects cached by previous informers of the kind. Cleared once this informer has synced.
        /// </summary>
        public IReadOnlyList<ResourceObject> Inherited { get; set; } = [];

        /// <param name="fallen">Released if the informer faults.</param>
        /// <param name="listed">Called after the initial list.</param>
        public void Start(SemaphoreSlim fallen, Action<Followed> listed)
        {
            _running = informer.RunAsync(_stopping.Token);
            _ = _running.ContinueWith(
                _ => fallen.Release(), CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted,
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
