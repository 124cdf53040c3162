using System.Collections.Immutable;
using System.Text.Json.Nodes;

namespace ControlPlane.PluginHosting;

/// <summary>How a revision's start under the current leader has ended. The names are stored.</summary>
internal enum StartOutcome
{
    Pending,

    /// <summary>It has listed all its kinds, and did not exit right after that.</summary>
    Ready,

    /// <summary>It exited before it was ready.</summary>
    Exited,

    /// <summary>It keeps running without becoming ready, for example because it lacks a role.</summary>
    Blocked,
}

/// <summary>The state of a plug-in, which the leader writes to an annotation on its head Secret.</summary>
/// <param name="State">
/// <c>Starting</c>, <c>Running</c>, <c>Waiting</c> for a restart after a crash, or <c>Failed</c> to start.
/// </param>
/// <param name="Since">The time of the last change of <paramref name="State"/>.</param>
/// <param name="Starts">The number of times that this leader has started it.</param>
/// <param name="Objects">The number of objects that it manages.</param>
/// <param name="Errors">The number of errors since the last start.</param>
/// <param name="LastError">The last error, or empty if there was none.</param>
internal sealed record PluginState(
    string State, DateTimeOffset Since, int Starts = 0, long Objects = 0, long Errors = 0, string LastError = "")
{
    public const string Annotation = "controlplane.dev/plugin-state";

    // Keep it short: annotations are shown to users and copied into every cache.
    private const int ErrorLengthMax = 500, LineCountMax = 20;

    /// <summary>The number of the revision that this state describes.</summary>
    public long Revision { get; init; }

    public StartOutcome Outcome { get; init; }

    /// <summary>The time of the first crash of the current series, or null.</summary>
    public DateTimeOffset? FailingSince { get; init; }

    /// <summary>The objects that the plug-in skips for now, each with the reason.</summary>
    public ImmutableArray<string> SetAside { get; init; } = [];

    /// <summary>The approximate use of the heap. 0 if the plug-in's build does not report it.</summary>
    public long HeapBytes { get; init; }

    /// <summary>The approximate size of each cache, largest first.</summary>
    public ImmutableArray<string> Caches { get; init; } = [];

    /// <summary>Describes the Unix user and the host of the process. Empty if it could not start.</summary>
    public string User { get; init; } = "";

    /// <summary>Reads a plug-in's state. Returns null if no leader has written it yet.</summary>
    public static PluginState? Of(ResourceObject head)
    {
        var text = head.ToDocument().Text("metadata", "annotations", Annotation);
        if (EmbeddedJson.Read(text) is not JsonObject state) return null;
        Timestamps.TryParse(state.Text("since"), out var since);
        return new(
            state.Text("state"), since, (int)Math.Min(state.Number("starts") ?? 0, int.MaxValue),
            state.Number("objects") ?? 0, state.Number("errors") ?? 0, state.Text("lastError"))
        {
            FailingSince = state.TryGetTime(out var failing, "failingSince") ? failing : null,
            SetAside = [.. state.Texts("setAside")],
            HeapBytes = state.Number("heapBytes") ?? 0,
            Caches = [.. state.Texts("caches")],
            User = state.Text("user"),
            Revision = state.Number("revision") ?? 0,
            Outcome = Enum.TryParse<StartOutcome>(state.Text("outcome"), out var outcome) ? outcome : default,
        };
    }

    /// <summary>Returns the merge patch that writes the state.</summary>
    public JsonObject ToPatch()
    {
        var state = new JsonObject
        {
            ["state"] = State,
            ["since"] = Timestamps.Format(Since),
            ["starts"] = Starts,
            ["objects"] = Objects,
            ["errors"] = Errors,
            ["lastError"] = Excerpt.Of(LastError, ErrorLengthMax),
            ["user"] = User,
            ["revision"] = Revision,
            ["outcome"] = Outcome.ToString(),
            ["heapBytes"] = HeapBytes,
        };
        if (FailingSince is { } since) state["failingSince"] = Timestamps.Format(since);
        state.SetTexts("setAside", [.. Shorten(SetAside)]);
        state.SetTexts("caches", [.. Shorten(Caches)]);
        return new()
        {
            ["metadata"] = new JsonObject { ["annotations"] = new JsonObject { [Annotation] = state.ToJsonString() } },
        };
    }

    private static IEnumerable<string> Shorten(ImmutableArray<string> lines) =>
        lines.Take(LineCountMax).Select(line => Excerpt.Of(line, ErrorLengthMax));
}
