using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Resources;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.Definitions;

/// <summary>Follows the objects of kinds that users have defined: one informer a kind, which begins and ends with its
/// definition. For controllers that look at every kind.</summary>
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

    /// <summary>The informers that run now.</summary>
    public IEnumerable<Informer> Informers => _followed.Values.Select(followed => followed.Informer);

    /// <summary>The kinds that are defined now, each in the version that it is stored in: from the store, because a
    /// cache may not have heard of the newest.</summary>
    public static async Task<IReadOnlyList<ResourceDescriptor>> ReadAsync(
        IResourceClient client, CancellationToken cancellationToken)
    {
        var definitions = await client.ListAsync(CustomResourceDefinition.Resource, ListQuery.All, cancellationToken);
        return [.. definitions.Items.Select(item => CustomDefinition.Read(item)?.Stored)
            .OfType<ResourceDescriptor>()];
    }

    /// <summary>The informer of a kind, whatever its version; null when users have not defined it.</summary>
    public Informer? Find(GroupVersionKind kind)
    {
        foreach (var informer in Informers)
        {
            if (informer.Resource.Group == kind.Group && informer.Resource.Kind.Kind == kind.Kind) return informer;
        }

        return null;
    }

    /// <summary>Subscribes to every change of every custom object. Called before the term begins.</summary>
    public void OnChange(Action<CacheChange> handler) => _follow += handler;

    /// <summary>Calls back whenever the objects of one more kind are known. Called before the term begins.</summary>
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
            // The term of leadership is over: nothing to tell.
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
            // An informer that has fallen throws here, and the controllers start anew.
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
            // A definition goes after its last object. Its informer may not have heard of that object's end.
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

            // In this order: a worker that is told of an object and finds no informer takes the object for gone.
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

    // No informer has heard of the objects that were deleted between the end of one and the first list of the next.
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

    /// <summary>An informer at work.</summary>
    private sealed class Followed(string fingerprint, Informer informer, CancellationToken cancellationToken)
    {
        private readonly CancellationTokenSource _stopping =
            CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);

        private Task _running = Task.CompletedTask;

        public bool HasFallen => _running.IsFaulted;

        public string Fingerprint => fingerprint;

        public Informer Informer => informer;

        /// <summary>The objects that earlier informers of the kind knew, until this one has listed.</summary>
        public IReadOnlyList<ResourceObject> Inherited { get; set; } = [];

        /// <param name="fallen">Released should the informer fall.</param>
        /// <param name="listed">Called after its first list.</param>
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
