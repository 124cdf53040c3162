using System.Collections.Immutable;
using System.Text.Json.Nodes;

namespace ControlPlane.PluginHosting;

/// <summary>One stored build of a plug-in, with its settings.</summary>
/// <param name="Version">A prefix of the hash of all files.</param>
internal sealed record PluginRevision(string Version, int ChunkCount)
{
    /// <summary>Holds the heap limit in bytes.</summary>
    public const string HeapLimitVariable = "CONTROLPLANE_PLUGIN_HEAP_LIMIT";

    /// <summary>Holds <see cref="NamespaceRights"/>. Unlike the declaration, it is not the plug-in's output.</summary>
    public const string NamespaceRightsVariable = "CONTROLPLANE_PLUGIN_NAMESPACE_RIGHTS";

    /// <summary>Enough for the objects of a large cluster, and stops a leak long before it affects the host.</summary>
    public const long HeapLimitDefaultBytes = 256L << 20;

    /// <summary>Starts at 1. A rollback gives the revision a new number, as for a Deployment.</summary>
    public long Number { get; init; } = 1;

    /// <summary>The time at which it was added, in RFC 3339, or empty if that is unknown.</summary>
    public string Added { get; init; } = "";

    /// <summary>Null if release 0.2 or earlier added it.</summary>
    public PluginDeclaration? Declaration { get; init; }

    /// <summary>
    /// False for a build of release 0.3 or earlier. It would need an administrator's rights, or delete the children of
    /// other plug-ins.
    /// </summary>
    public bool CanRun => Declaration?.Document.ContainsKey("reconcilers") == true;

    /// <summary>The cause and remedy if it cannot run.</summary>
    public string TooOldMessage => $"revision {Number} was built by release 0.3 or earlier, and cannot run; "
        + "build it again with: controlplane plugin add";

    /// <summary>The environment variables from <c>plugin add --env</c>, and the two above.</summary>
    public ImmutableSortedDictionary<string, string> Variables { get; init; } =
        ImmutableSortedDictionary<string, string>.Empty;

    /// <summary>The names that were set with <c>--env</c>.</summary>
    public IEnumerable<string> VariableNames =>
        Variables.Keys.Where(name => name is not (HeapLimitVariable or NamespaceRightsVariable));

    public NamespaceRights NamespaceRights => Variables.TryGetValue(NamespaceRightsVariable, out var text)
        ? NamespaceRights.Parse(text)
        : NamespaceRights.None;

    public long HeapLimitBytes =>
        long.TryParse(Variables.GetValueOrDefault(HeapLimitVariable), out var bytes) ? bytes : HeapLimitDefaultBytes;

    /// <summary>Equal for revisions that run alike.</summary>
    public string Content => (this with { Number = 0, Added = "" }).ToDocument().ToJsonString();

    public static PluginRevision Of(JsonObject document) =>
        new(document.Text("version"), (int)Math.Clamp(document.Number("pieces") ?? 0, 0, short.MaxValue))
        {
            Number = document.Number("number") ?? 1,
            Added = document.Text("added"),
            Declaration = document.Object("declaration") is { } declaration ? new(declaration) : null,
            Variables = (document.Object("environment") ?? [])
                .ToImmutableSortedDictionary(pair => pair.Key, pair => pair.Value.Text()),
        };

    public JsonObject ToDocument() => new()
    {
        ["number"] = Number,
        ["version"] = Version,
        ["pieces"] = ChunkCount,
        ["added"] = Added,
        ["declaration"] = Declaration?.Document.DeepClone(),
        ["environment"] =
            new JsonObject(Variables.Select(pair => KeyValuePair.Create(pair.Key, (JsonNode?)pair.Value))),
    };
}
