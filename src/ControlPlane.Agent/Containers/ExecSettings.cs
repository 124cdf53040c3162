using System.Text.Json;
using System.Text.Json.Serialization;

namespace ControlPlane.Agent.Containers;

/// <summary>The settings with which a container was started, for <c>exec</c>, probes and hooks. Its process does not
/// show them: nginx, PostgreSQL and redis overwrite their environment, and entry points change user and directory.
/// </summary>
internal sealed record ExecSettings(
    IReadOnlyDictionary<string, string> Variables, ContainerUser User, string WorkingDirectory)
{
    /// <summary>Writes them beside the run's other files, for the agent's user only: variables may hold secrets.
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

    /// <returns>Null: an earlier release started the run.</returns>
    public static ExecSettings? Load(string stem) => !File.Exists(FileOf(stem)) ? null
        : JsonSerializer.Deserialize(File.ReadAllBytes(FileOf(stem)), ExecSettingsJson.Default.ExecSettings);

    private static string FileOf(string stem) => stem + ".exec";
}

[JsonSerializable(typeof(ExecSettings))]
internal sealed partial class ExecSettingsJson : JsonSerializerContext;
