using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Pki;

namespace ControlPlane.Server.Security;

/// <summary>
/// Reads and writes the files in <c>pki</c>. An unusable file causes a <see cref="UserException"/> that names it and
/// gives the next step.
/// </summary>
internal sealed class PkiFiles(string directory)
{
    private const string KeyringName = "keyring.json", RevokedName = "revoked";

    /// <summary>The files that are the same on all servers. Each server issues its own certificates.</summary>
    public static IReadOnlyList<string> SharedNames { get; } =
        ["ca.crt", "ca.key", KeyringName, RevokedName, EncryptionKeyFile.Name];

    /// <summary>Creates the directory atomically, with a new CA.</summary>
    /// <param name="encryptionKeys">The content of the key file, or null to create none.</param>
    public void Create(DateTimeOffset now, string? encryptionKeys)
    {
        var authority = CertificateAuthority.Create(now);
        var contents = new Dictionary<string, string>
        {
            ["ca.crt"] = authority.CertificatePem + '\n',
            ["ca.key"] = authority.KeyPem + '\n',
        };
        if (encryptionKeys is not null) contents[EncryptionKeyFile.Name] = encryptionKeys;
        Create(contents);
    }

    /// <summary>Creates the directory atomically. Names other than <see cref="SharedNames"/> are ignored.</summary>
    public void Create(IReadOnlyDictionary<string, string> contents)
    {
        var temporary = directory + ".new";
        if (Directory.Exists(temporary)) Directory.Delete(temporary, true);
        AtomicFile.CreateDirectory(temporary);
        foreach (var name in SharedNames.Where(contents.ContainsKey))
        {
            AtomicFile.WriteSecret(Path.Combine(temporary, name), contents[name]);
        }

        AtomicFile.PublishDirectory(temporary, directory);
    }

    /// <summary>Reads <c>keyring.json</c> or, before the first rotation, <c>ca.crt</c> and <c>ca.key</c>.</summary>
    public Keyring ReadKeyring(string? newestEncryptionKeyId)
    {
        var isRotated = File.Exists(PathOf(KeyringName));
        try
        {
            if (isRotated) return Keyring.Parse(JsonNode.Parse(Read(KeyringName)));

            // A server that was given only the CA has the lower generation, and so receives the encryption key.
            return new(newestEncryptionKeyId is null ? 0 : 1,
                KeySet.Initial(CertificateAuthority.Load(Read("ca.crt"), Read("ca.key")), newestEncryptionKeyId));
        }
        catch (Exception invalid)
            when (invalid is CryptographicException or JsonException or FormatException or ArgumentException)
        {
            throw new UserException(isRotated
                ? $"{PathOf(KeyringName)} is damaged: {invalid.Message} Copy it from another server or a backup."
                : $"{directory}/ca.crt and ca.key do not match: {invalid.Message}. Restore both from the same "
                    + "`controlplane init`.");
        }
    }

    public void WriteKeyring(Keyring keys) => AtomicFile.WriteSecret(PathOf(KeyringName), $"{keys.ToJson()}\n");

    /// <summary>Updates <c>ca.crt</c> and <c>ca.key</c>, which clients and older binaries read.</summary>
    /// <returns>False if they were up to date.</returns>
    public bool ExportAuthority(Keyring keys)
    {
        if (!File.Exists(PathOf(KeyringName)) || Read("ca.crt") == keys.AuthorityPem) return false;
        Write("ca", new IssuedCertificate(keys.AuthorityPem, keys.Active.Authority.KeyPem));
        return true;
    }

    public RevocationList ReadRevoked() => new(
        File.Exists(PathOf(RevokedName)) ? Read(RevokedName).Split('\n', StringSplitOptions.RemoveEmptyEntries) : []);

    public void WriteRevoked(RevocationList revoked) =>
        AtomicFile.WriteSecret(PathOf(RevokedName), string.Join('\n', revoked.Entries) + '\n');

    /// <summary>Returns null if the certificate was never issued.</summary>
    public IssuedCertificate? ReadIssued(string name)
    {
        if (!File.Exists(PathOf(name + ".crt")) || !File.Exists(PathOf(name + ".key"))) return null;
        var issued = new IssuedCertificate(Read(name + ".crt"), Read(name + ".key"));
        try
        {
            using var certificate = issued.ToCertificate();
            return issued;
        }
        catch (Exception invalid) when (invalid is CryptographicException or ArgumentException)
        {
            throw new UserException($"{directory}/{name}.crt and {name}.key do not match: {invalid.Message}. "
                + "Delete both; they are reissued on the next start.");
        }
    }

    public void Write(string name, IssuedCertificate issued)
    {
        AtomicFile.WriteSecret(PathOf(name + ".key"), issued.KeyPem + '\n');
        AtomicFile.WriteSecret(PathOf(name + ".crt"), issued.CertificatePem + '\n');
    }

    // An existing directory may have a link to the join token, whose target can be gone.
    public Dictionary<string, byte[]> ReadAll() => new DirectoryInfo(directory).EnumerateFiles()
        .Where(file => file.Name != "join-token" && file.Extension != ".new")
        .ToDictionary(file => file.Name, file => File.ReadAllBytes(file.FullName));

    public override string ToString() => directory;

    private string PathOf(string file) => Path.Combine(directory, file);

    private string Read(string file)
    {
        try
        {
            return File.ReadAllText(PathOf(file)).TrimEnd('\n');
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new UserException($"cannot read {PathOf(file)}: {exception.Message}. It is "
                + "created by `controlplane init --data DIR`; every server starts on a copy of that directory.");
        }
    }
}
