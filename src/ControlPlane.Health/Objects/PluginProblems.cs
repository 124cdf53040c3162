using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Views;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>The Secret that represents a plug-in. Only users who may list it see the plug-in's problems.</summary>
/// <param name="Problem">What the state that the leader wrote to the Secret reports, or null.</param>
internal sealed record PluginView(ResourceObject Item, ObjectMeta Metadata, ClusterProblem? Problem) : IResource
{
    /// <summary>The label whose value is the plug-in's name.</summary>
    public const string Label = "controlplane.dev/plugin";

    public static readonly ListQuery Heads = new("kube-system", Label, "type=controlplane.dev/plugin");

    /// <summary>Whether it is not yet known if it works, as after a change of the leader.</summary>
    public bool IsStarting { get; private init; }

    public static PluginView Of(ResourceObject item)
    {
        var document = item.ToDocument();
        var state = EmbeddedJson.Read(document.Text("metadata", "annotations", "controlplane.dev/plugin-state"));
        return new(item, document.Metadata().Deserialize(KindJson.Metadata)!,
            PluginProblems.Of(item.Key, document.Text("metadata", "labels", Label), state as JsonObject))
        {
            IsStarting = state.Text("state") == "Starting",
        };
    }

    public Manifest ToManifest() => new(Item.Resource, Item.ToDocument());
}

/// <summary>Finds the plug-ins that crash, cannot start, or have set objects aside.</summary>
internal static class PluginProblems
{
    private const int ObjectsShownMax = 3;

    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster) =>
        cluster.Supporting.Select(item => (item.View as PluginView)?.Problem).OfType<ClusterProblem>();

    public static ClusterProblem? Of(ResourceKey head, string name, JsonObject? state)
    {
        var isFailing = Timestamps.TryParse(state.Text("failingSince"), out var since);
        if (!isFailing) _ = Timestamps.TryParse(state.Text("since"), out since);
        var error = state.Text("lastError");
        var setAside = state.Texts("setAside");
        return state.Text("state") switch
        {
            "Failed" => New(ProblemRank.ServiceDown, "cannot start", "Its objects are not reconciled.", error),
            "Waiting" => Crashing(),
            "Starting" when isFailing => Crashing(),
            _ when setAside.Count > 0 => New(ProblemRank.ServicePartlyDown,
                setAside.Count == 1 ? "has set an object aside" : $"has set {setAside.Count} objects aside",
                "Reconciling them fails, and is retried with back-off. Other objects are not affected.",
                string.Join('\n', setAside.Take(ObjectsShownMax))),
            // The leader clears failingSince once a run has lasted long enough.
            _ when isFailing => New(ProblemRank.Waiting, "has restarted after a crash", "It is running again.", error),
            _ => null,
        };

        ClusterProblem Crashing() => New(ProblemRank.ServiceDown, "is crash-looping",
            $"Its objects are not reconciled. If a new version caused this, run: controlplane plugin rollback {name}",
            error);

        ClusterProblem New(ProblemRank rank, string what, string reason, string output) =>
            new(head, rank, what, reason, output.Length > 0 ? output : null, $"controlplane plugin logs {name}", since)
            {
                Subject = $"plugin/{name}",
            };
    }
}
