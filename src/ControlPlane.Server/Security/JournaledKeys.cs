using System.Text.Json.Nodes;

namespace ControlPlane.Server.Security;

/// <summary>The keys and revoked certificates that a restore takes over from after its backup (ADR 263).</summary>
internal static class JournaledKeys
{
    public static JsonObject Of(PkiDirectory identity)
    {
        var keys = identity.Keys.ToJson();
        keys["encryptionKeys"] = EncryptionKeyFile.Format(identity.Encryption.Keys);
        keys.SetTexts("revoked", [.. identity.Revoked.Entries]);
        return keys;
    }

    /// <summary>Adds the revocations, and replaces older keys. The earlier encryption keys still decrypt.</summary>
    /// <returns>Whether the keys were rotated.</returns>
    public static bool Apply(JsonObject keys, PkiDirectory identity)
    {
        identity.Revoke([.. keys.Texts("revoked")]);
        var latest = Keyring.Parse(keys);
        return latest.IsNewerThan(identity.Keys.Version)
            && identity.TryReplace(identity.Keys, latest, EncryptionKeyFile.Parse(keys.Text("encryptionKeys")));
    }
}
