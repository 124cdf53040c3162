using System.Text;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Services;

namespace ControlPlane.Tests.Controllers.Services;

public sealed class SelectorIndexTests
{
    [Fact]
    public void A_pod_change_and_its_reconcile_read_as_many_objects_among_2000_Services_as_among_20()
    {
        Assert.Equal(ReadsAmong(20), ReadsAmong(2000));

        static int ReadsAmong(int count)
        {
            var world = new CountingWorld();
            ResourceObject? pod = null;
            for (var i = 0; i < count; i++)
            {
                string[] labels = ["component=web", $"instance=i{i}", "tier=front"];
                world.Put(Service.Resource, "a", $"s{i}", labels);
                pod = world.Put(Pod.Resource, "a", $"p{i}", labels);
            }

            var source = ServiceReconciler.Interest.Sources.Single(one => one.Resource == Pod.Resource);
            var woken = Assert.Single(source.WakesInWorld!(pod!, world));
            Assert.Equal($"s{count - 1}", woken.Name);
            new ServiceReconciler().Reconcile(world.Get<Service>("a", woken.Name)!, world);
            return world.Reads;
        }
    }

    [Fact]
    public void The_indexes_agree_with_a_scan_while_labels_selectors_and_addresses_change()
    {
        var random = new Random(1);
        var world = new CountingWorld();
        var matches = 0;
        for (var step = 0; step < 1000; step++)
        {
            var team = $"t{random.Next(2)}";
            var service = world.Put(Service.Resource, team, $"s{random.Next(30)}", Labels()).As<Service>();
            var pod = world.Put(Pod.Resource, team, $"p{random.Next(60)}", Labels(), random.Next(5) > 0).As<Pod>();
            var pods = world.All<Pod>(team).Where(one => Matches(service, one)).ToList();
            Assert.Equal(NamesOf(pods), NamesOf(SelectorIndexes.PodsOf(service, world)));
            Assert.Equal(NamesOf(world.All<Service>(team).Where(one => Matches(one, pod))).Order(),
                NamesOf(SelectorIndexes.ServicesOf(pod, world)).Order());
            matches += pods.Count;
        }

        Assert.True(matches > 1000);

        string[] Labels() => [.. "abcdefgh".OrderBy(_ => random.Next()).Take(random.Next(10))
            .Select(key => $"{key}={(random.Next(9) == 0 ? "" : "x")}")];

        static bool Matches(Service service, Pod pod) => pod.Status.PodIP != "" && service.Selects(pod.Metadata.Labels);

        static IEnumerable<string> NamesOf(IEnumerable<IResource> items) => items.Select(item => item.Metadata.Name);
    }

    [Fact]
    public void A_pod_with_thousands_of_labels_costs_no_more_than_a_scan()
    {
        var world = new CountingWorld();
        string[] labels = [.. Enumerable.Range(0, 5000).Select(number => $"l{number:0000}=x")];
        for (var i = 0; i < 100; i++) world.Put(Service.Resource, "a", $"s{i}", [labels[i]]);
        var pod = world.Put(Pod.Resource, "a", "p", labels).As<Pod>();
        Assert.Equal(100, SelectorIndexes.ServicesOf(pod, world).Count());
        Assert.InRange(world.Reads, 0, 100);
    }

    private sealed class CountingWorld : World, IIndexedWorld
    {
        private readonly Dictionary<ResourceDescriptor, ObjectCache> _caches = new()
        {
            [Pod.Resource] = ObjectCache.Empty(SelectorIndexes.PodsByLabel),
            [Service.Resource] = ObjectCache.Empty(SelectorIndexes.ServicesBySelector),
        };

        public int Reads { get; private set; }

        public override DateTimeOffset Now => default;

        public ResourceObject Put(ResourceDescriptor kind, string team, string name, string[] labels, bool hasIp = true)
        {
            var map = string.Join(',', labels.Select(label => $"\"{label.Replace("=", "\":\"")}\""));
            var item = new ResourceObject(kind, team, name, name, 1, Encoding.UTF8.GetBytes($$"""
                {"metadata":{"name":"{{name}}","namespace":"{{team}}","uid":"{{name}}","labels":{ {{map}} } },
                "spec":{"selector":{ {{map}} } },"status":{"podIP":"{{(hasIp ? "10.0.0.1" : "")}}"} }
                """));
            var editor = new ObjectCache.Editor(_caches[kind]);
            editor.Apply(new(editor.Get(team, name), item));
            _caches[kind] = editor.Finish(1);
            return item;
        }

        public override T? Get<T>(string? @namespace, string name) where T : class =>
            _caches.GetValueOrDefault(T.Resource)?.Get(@namespace, name)?.As<T>();

        public override IEnumerable<T> All<T>(string? @namespace = null) =>
            _caches[T.Resource].InNamespace(@namespace!).Select(Read<T>);

        public IEnumerable<T> Indexed<T>(ObjectIndex index, string key) where T : class, IResource<T>
        {
            Reads++;
            return _caches[T.Resource].Indexed(index.Name, key).Select(Read<T>);
        }

        public override IEnumerable<T> OwnedBy<T>(IResource owner) => [];

        public override IEnumerable<Pod> PodsOnNode(string nodeName) => [];

        private T Read<T>(ResourceObject item) where T : class, IResource<T>
        {
            Reads++;
            return item.As<T>();
        }
    }
}
