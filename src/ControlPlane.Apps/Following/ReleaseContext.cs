using ControlPlane.Apps.Releases;
using ControlPlane.Client.Http;

namespace ControlPlane.Apps.Following;

/// <summary>Who makes a release, and where its progress goes. A command and the dashboard each supply one.</summary>
/// <param name="Timeout">For the lock, the release process and each rollout.</param>
internal sealed record ReleaseContext(
    AppStore Store, ILogSource Logs, string User, TerminalWriter Out, TerminalWriter Error, TimeSpan Timeout)
{
    /// <summary>Null if the caller has no way to pods. Only their agents check new ones then.</summary>
    public PodRequester? Requester { get; init; }

    /// <summary>Null for the dashboard, whose releases change no database.</summary>
    public IPodTools? Tools { get; init; }
}
