using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Health.Objects;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.Health.Objects;

/// <summary>The objects of a snapshot, written in YAML's flow style.</summary>
internal sealed class GivenItems : List<ClusterItem>
{
    public const string Created = "2026-01-01T00:00:00Z";

    private int _count;

    /// <summary>Returns the status that the scheduler writes for a pending pod.</summary>
    public static string Waiting(string message, WaitCause cause = WaitCause.Capacity) =>
        $"status: {{conditions: [{{type: PodScheduled, status: 'False', message: '{message}'}}, "
        + $"{{type: {WaitCauses.Condition}, status: 'True', reason: {cause}}}]}}";

    public static string OwnedBy(ResourceObject owner) =>
        $"ownerReferences: [{{kind: {owner.Resource.Kind.Kind}, uid: {owner.Uid}, controller: true}}]";

    /// <summary>Adds an object. A kind that is not watched stands for a custom kind.</summary>
    /// <param name="path"><c>NAMESPACE/NAME</c>, or only a name.</param>
    public ResourceObject Add(string kind, string path, string members, string metadata = "labels: {}")
    {
        var resource = KindTable.Served.All.First(one => one.Kind.Kind == kind);
        var space = path.Contains('/') ? path.Split('/')[0] : null;
        var name = path.Split('/')[^1];
        var uid = $"uid-{_count++}";
        var document = TestPipeline.Parse(
            $"{members}, metadata: {{{metadata}, name: '{name}', uid: {uid}, creationTimestamp: '{Created}'}}");
        if (space is not null) document.Metadata()["namespace"] = JsonValue.Create(space);
        var item = new ResourceObject(resource, space, name, uid, 2, Encoding.UTF8.GetBytes(document.ToJsonString()));
        Add(WatchedKind.Among(KindTable.Served).FirstOrDefault(one => one.Resource == resource)?.Read(item)
            ?? new(item, CustomView.Of(item)));
        return item;
    }

    public void Remove(ResourceObject item) => RemoveAll(one => one.Object == item);
}
