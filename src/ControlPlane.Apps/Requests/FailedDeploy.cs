using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;

namespace ControlPlane.Apps.Requests;

/// <summary>An operation that has failed, as <c>app releases</c> and the dashboard list it.</summary>
/// <param name="Reason">One line without output of the app, because reading that needs <c>pods/log</c>.</param>
internal sealed record FailedDeploy(
    DateTimeOffset Time, string Description, string User, string Reason, bool IsInterrupted)
{
    public string Summary => $"{Description} by {User} {(IsInterrupted ? "was interrupted" : "failed")}: {Reason}";

    /// <summary>Returns them oldest first.</summary>
    /// <param name="app">Null if there is none.</param>
    public static List<FailedDeploy> AllOf(App? app) =>
    [
        .. from result in app?.Status.History ?? []
           where result.Failure is not null
           let failure = result.Failure!
           let isInterrupted = failure.Cause is AppCause.Aborted or AppCause.Interrupted
           let description = result.Request.Description ?? result.Request.Action
           select new FailedDeploy(result.Time, description, result.User, failure.Summary(), isInterrupted),
    ];

    public JsonObject ToJson() => new()
    {
        ["time"] = Time.UtcDateTime.ToString("O"),
        ["description"] = Description,
        ["user"] = User,
        ["reason"] = Reason,
        ["interrupted"] = IsInterrupted,
    };
}
