using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Builds.Planning;

/// <summary>The processes and settings that a deploy asks for.</summary>
/// <param name="Processes">Shell commands by name: the Procfile's, with <c>--command</c> as <c>web</c>.</param>
internal sealed record AppDefinition(SortedDictionary<string, string> Processes, AppSettings Settings)
{
    /// <summary>Whether it comes from the current release instead of the directory.</summary>
    public bool IsInherited { get; private init; }

    /// <exception cref="UserException">The Procfile or Appfile.yaml is invalid.</exception>
    public static AppDefinition Read(DeployRequest request)
    {
        var processes = Procfile.Read(Path.Combine(request.Directory, nameof(Procfile)));
        if (request.Command?.Trim() is { } command)
        {
            processes[Procfile.Web] = command.Length > 0 ? command : throw new InputException("--command is empty");
        }

        // A recipe or the image may supply the web process later, so it can always have settings.
        var settings = Appfile.Read(request.Directory, processes.Keys.Union([Procfile.Web]));
        return new(processes, settings);
    }

    /// <summary>
    /// Whether the request releases an image from a directory without a Procfile or Appfile, as a CI job does. It must
    /// not remove the app's workers, volumes and schedules, so the deploy calls <see cref="InheritFrom"/>.
    /// </summary>
    public static bool HasOnlyImage(DeployRequest request)
    {
        string[] files = [nameof(Procfile), Appfile.FileName];
        return request.Image is not null && !files.Any(name => File.Exists(Path.Combine(request.Directory, name)));
    }

    /// <summary>Adds the processes and settings of the current release, except those that the image replaces.</summary>
    public AppDefinition InheritFrom(AppVersion current)
    {
        // The web process is --command, or else the image's entry point.
        var others = current.Processes.Where(process => process.Key != Procfile.Web).ToList();

        // `app domains` may have changed the hosts since, and nothing is built.
        var settings = current.Settings.WithoutHosts().WithoutBuild();
        if (others.Count == 0 && settings.IsEmpty) return this;

        var processes = new SortedDictionary<string, string>(Processes, StringComparer.Ordinal);
        foreach (var (name, command) in others) processes.Add(name, command);
        return new(processes, settings) { IsInherited = true };
    }
}
