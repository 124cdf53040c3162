using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Planning;

/// <summary>The processes and settings that a deploy asks for.</summary>
/// <param name="Processes">The Procfile's, with <c>--command</c>.</param>
internal sealed record AppDefinition(SortedDictionary<string, string> Processes, AppSettings Settings)
{
    /// <summary>Whether it comes from the current release instead of the directory.</summary>
    public bool IsKept { get; private init; }

    /// <exception cref="UserException">The Procfile or Appfile.yaml is invalid.</exception>
    public static AppDefinition Read(DeployRequest request)
    {
        var processes = Procfile.Read(Path.Combine(request.Directory, nameof(Procfile)));
        if (request.Command?.Trim() is { } command)
        {
            processes[Procfile.Web] = command.Length > 0 ? command : throw new InputException("--command is empty");
        }

        return new(processes, AppSettings.Read(request.Directory, processes.Keys.Union([Procfile.Web])));
    }

    /// <summary>
    /// An image can be released from any directory. If that defines no app, the app keeps its workers, volumes and
    /// schedules.
    /// </summary>
    public AppDefinition OrThatOf(AppVersion? current, DeployRequest request)
    {
        string[] files = [nameof(Procfile), AppSettings.FileName];
        var definesApp = files.Any(name => File.Exists(Path.Combine(request.Directory, name)));
        if (request.Image is null || current is null || definesApp) return this;

        var processes = new SortedDictionary<string, string>(Processes, StringComparer.Ordinal);
        foreach (var (name, command) in current.Processes)
        {
            if (name != Procfile.Web) processes.Add(name, command);
        }

        // `app domains` may have changed the hosts since, and nothing is built.
        var settings = current.Settings.With("hosts", null).With("from", null).With("build", null);
        return processes.Count == Processes.Count && settings.Document.Count == 0
            ? this : new(processes, settings) { IsKept = true };
    }
}
