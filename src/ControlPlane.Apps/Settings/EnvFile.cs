using ControlPlane.Client.Configuration;

namespace ControlPlane.Apps.Settings;

/// <summary>Reads config from a <c>.env</c> file. A <c>$</c> is never expanded, because passwords contain it.</summary>
internal static class EnvFile
{
    // The size limit of a Secret.
    private const int SizeMaxBytes = 1 << 20;

    /// <exception cref="UserException">The file is missing or invalid. The message never quotes a value.</exception>
    public static List<(string Name, string? Value)> Read(string path)
    {
        if (!File.Exists(path)) throw new UserException($"--from-env-file: {path} is not a file");
        using var file = File.OpenRead(path);
        var bytes = BoundedInput.ReadOrNull(file, SizeMaxBytes)
            ?? throw new UserException($"{path} is larger than 1 MiB; shorten it");
        var entries = EnvEntries.Read(BoundedInput.Decode(bytes, path), dollar: "$", Invalid);
        return [.. entries.Select(entry => (entry.Name, (string?)(entry.Value ?? throw Invalid(entry.Line))))];

        UserException Invalid(int line) => new($"{path}:{line}: the line must be NAME=VALUE, with any quotes closed");
    }
}
