using ControlPlane.Replica;

namespace ControlPlane.Server.Security;

/// <summary>The file with the keys that encrypt Secrets: one per line, in base64, the newest last.</summary>
internal static class EncryptionKeyFile
{
    public const string Name = "encryption.keys";

    public static string DefaultIn(string dataDirectory) => Path.Combine(dataDirectory, "pki", Name);

    /// <summary>Loads the keys, with the newest one active. A missing file has none.</summary>
    /// <exception cref="UserException">The file is malformed or unreadable.</exception>
    public static StoreEncryption Load(string path)
    {
        var encryption = new StoreEncryption(path);
        try
        {
            var keys = Path.Exists(path) ? Parse(BoundedInput.ReadText(path)) : [];
            encryption.Replace(keys, keys.LastOrDefault()?.Id);
            return encryption;
        }
        catch (Exception unusable) when (unusable is FormatException or IOException or UnauthorizedAccessException)
        {
            throw new UserException($"cannot use the key file {path}: {unusable.Message.TrimEnd('.')}. Each line "
                + "must be 32 bytes in base64; copy the file from another server or a backup.");
        }
    }

    /// <exception cref="FormatException">A line is not a key.</exception>
    public static List<EncryptionKey> Parse(string text) =>
    [
        .. text.Split('\n').Select(line => line.Split('#')[0].Trim()).Where(line => line.Length > 0)
            .Select(line => new EncryptionKey(Convert.FromBase64String(line))),
    ];

    public static string Format(IEnumerable<EncryptionKey> keys) =>
        string.Concat(keys.Select(key => $"{Convert.ToBase64String(key.Secret)} # {key.Id}\n"));
}
