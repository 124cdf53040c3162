using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;

namespace ControlPlane.Applying;

/// <summary>
/// The objects that applies with one name have written (ADR 277). The parent and the members have the labels of
/// Kubernetes' ApplySet. The parent also lists the members, because controllers and users copy labels.
/// </summary>
internal sealed class ApplySet(IResourceClient client, ServedResources resources, string @namespace, string name)
{
    private const string Prefix = "applyset.kubernetes.io/", MembersKey = "members";
    private const string IdLabel = Prefix + "id", PartOfLabel = Prefix + "part-of";
    private const string Tooling = "controlplane/v1";

    private ResourceKey Parent => new(ConfigMap.Resource, @namespace, $"applyset.{name}");

    private string Id => field ??= "applyset-"
        + Base64Url.EncodeToString(SHA256.HashData(Encoding.UTF8.GetBytes($"{Parent.Name}.{@namespace}.ConfigMap.")))
        + "-v1";

    /// <summary>Returns a manifest with the label of a member.</summary>
    public ManifestItem Label(ManifestItem manifest)
    {
        var body = (JsonObject)manifest.Body.DeepClone();

        // The server reports labels of another type.
        if (body.At("metadata", "labels") is null or JsonObject)
        {
            body.Metadata().ObjectOrNew("labels")[PartOfLabel] = Id;
        }

        return manifest with { Body = body };
    }

    /// <summary>Returns the members that earlier applies have recorded.</summary>
    /// <exception cref="UserException">The parent's name belongs to another ConfigMap.</exception>
    public async Task<HashSet<ObjectIdentity>> ReadAsync(CancellationToken stop) =>
        MembersOf(await client.FindAsync(Parent, stop));

    /// <summary>Returns the recorded members that none of the manifests defines, with dependents first.</summary>
    /// <returns>
    /// The object is null if it no longer exists, or has left the set. A kind that is not served now is left out.
    /// </returns>
    public async Task<List<(ObjectIdentity Member, ResourceObject? Object)>> FindObsoleteAsync(
        IEnumerable<ObjectIdentity> recorded, IEnumerable<ManifestItem> manifests, CancellationToken stop)
    {
        var defined = manifests.Select(manifest => ObjectIdentity.Of(manifest, @namespace))
            .SelectMany(identity => (ObjectIdentity[])[identity, identity with { Namespace = "" }]);
        var obsolete = new List<(ObjectIdentity, ResourceObject?)>();
        foreach (var member in recorded.Except(defined).OrderByDescending(member => Manifests.RankOf(member.Kind)))
        {
            var served = await resources(stop);
            var resource = served.FirstOrDefault(one => one.Group == member.Group && one.Kind.Kind == member.Kind);
            if (resource is null) continue;
            var key = new ResourceKey(resource, resource.IsNamespaced ? member.Namespace : null, member.Name);
            var item = await client.FindAsync(key, stop);
            obsolete.Add((member, item?.ToDocument().Text("metadata", "labels", PartOfLabel) == Id ? item : null));
        }

        return obsolete;
    }

    /// <summary>Changes the recorded members, and keeps those of a concurrent apply.</summary>
    public Task RecordAsync(
        IEnumerable<ObjectIdentity> added, IEnumerable<ObjectIdentity> removed, CancellationToken stop) =>
        client.RetryOnConflictAsync(Parent, current =>
        {
            var document = DocumentOf([.. MembersOf(current).Union(added).Except(removed)]);
            if (current is null)
            {
                return client.CreateAsync(
                    Parent.Resource, @namespace, Manifests.Bytes(document), WriteQuery.Default, stop);
            }

            document.Metadata()["resourceVersion"] = current.ResourceVersion.ToString();
            return client.MergePatchAsync(Parent, document, stop);
        }, stop);

    private HashSet<ObjectIdentity> MembersOf(ResourceObject? parent)
    {
        if (parent?.ToDocument() is not { } document) return [];
        if (document.Text("metadata", "labels", IdLabel) != Id
            || document.Text("metadata", "annotations", Prefix + "tooling") != Tooling)
        {
            throw new UserException($"--applyset {name}: the ConfigMap {Parent.Name} in {@namespace} was not created "
                + "for this set; choose another name");
        }

        var members = new HashSet<ObjectIdentity>();
        foreach (var line in document.Text("data", MembersKey).Split('\n'))
        {
            if (line.Split('/') is [var group, var kind, var place, var member])
            {
                members.Add(new(group, kind, place, member));
            }
        }

        return members;
    }

    private JsonObject DocumentOf(List<ObjectIdentity> members)
    {
        var kinds = members.Select(member => $"{member.Kind}.{member.Group}".TrimEnd('.'));
        var namespaces = members.Select(member => member.Namespace).Except(["", @namespace]);
        var lines = members.Select(member => $"{member.Group}/{member.Kind}/{member.Namespace}/{member.Name}");
        return new()
        {
            ["apiVersion"] = "v1",
            ["kind"] = "ConfigMap",
            ["metadata"] = new JsonObject
            {
                ["name"] = Parent.Name,
                ["labels"] = new JsonObject { [IdLabel] = Id },
                ["annotations"] = new JsonObject
                {
                    [Prefix + "tooling"] = Tooling,
                    [Prefix + "contains-group-kinds"] = Join(',', kinds),
                    [Prefix + "additional-namespaces"] = Join(',', namespaces),
                },
            },
            ["data"] = new JsonObject { [MembersKey] = Join('\n', lines) },
        };

        static string Join(char separator, IEnumerable<string> values) =>
            string.Join(separator, values.Distinct().Order(StringComparer.Ordinal));
    }
}
