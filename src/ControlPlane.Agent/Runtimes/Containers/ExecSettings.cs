using System.Text.Json;
using System.Text.Json.Serialization;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>
/// The settings that a container was started with, saved for <c>exec</c>, probes and hooks. They cannot be read from
/// <c>/proc</c>: nginx, PostgreSQL and redis overwrite their environment, and entrypoints change the user and working
/// directory.
/// </summary>
internal sealed record ExecSettings(
    IReadOnlyDictionary<string, string> Variables, ContainerUser User, string WorkingDirectory)
{
    /// <summary>
    /// Writes the settings next to the run's other files, with mode 0600, since variables may hold secrets.
    /// </summary>
    public void Save(string stem)
    {
        using var file = new FileStream(FileOf(stem), new FileStreamOptions
        {
            Mode = FileMode.Create,
            Access = FileAccess.Write,
            UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
        });
        JsonSerializer.Serialize(file, this, ExecSettingsJson.Default.ExecSettings);
    }

    /// <returns>Null if the run was started by a release that does not save these settings.</returns>
    public static ExecSettings? Load(string stem) => !File.Exists(FileOf(stem)) ? null
        : JsonSerializer.Deserialize(File.ReadAllBytes(FileOf(stem)), ExecSettingsJson.Default.ExecSettings);

    /// <summary>Call it once the run has exited.</summary>
    public static void Delete(string stem) => File.Delete(FileOf(stem));

    private static string FileOf(string stem) => stem + ".exec";
}

[JsonSerializable(typeof(ExecSettings))]
internal sealed partial class ExecSettingsJson : JsonSerializerContext;
