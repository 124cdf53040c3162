using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;

namespace ControlPlane.Databases.Objects;

/// <summary>Reads a database's Secret, and points the pods at one that has replaced the first. Pure.</summary>
internal static class DatabaseCredentials
{
    // On the pod template: the UID of the Secret with which it has started.
    private const string SecretAnnotation = "controlplane.dev/database-secret";

    private const int ScramIterations = 4096;

    public static string Encode(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));

    public static string Decode(string base64) => Encoding.UTF8.GetString(Convert.FromBase64String(base64));

    public static string PasswordOf(JsonObject secret) => Decode(secret.Text("data", DatabaseObjects.PasswordKey));

    /// <summary>
    /// A rotated Secret also has the members' passwords. Their own Secret cannot be replaced, since it is immutable and
    /// owns Patroni's state.
    /// </summary>
    public static bool IsRotated(JsonObject? secret) => secret.At("data", MemberObjects.ReplicationKey) is not null;

    public static bool IsUsedBy(JsonObject set, JsonObject secret) => !IsRotated(secret)
        || set.Text("spec", "template", "metadata", "annotations", SecretAnnotation) == secret.Text("metadata", "uid");

    /// <param name="set">Modified and returned.</param>
    public static JsonObject Use(JsonObject set, JsonObject secret)
    {
        if (!IsRotated(secret)) return set;
        var template = set.Object("spec", "template")!;
        template.Metadata().ObjectOrNew("annotations")[SecretAnnotation] = secret.Text("metadata", "uid");
        foreach (var variable in MemberTemplate.ContainerOf(set).Items("env"))
        {
            var source = variable.Object("valueFrom", "secretKeyRef");
            if (source.Text("key") is not (MemberObjects.ApiKey or MemberObjects.ReplicationKey)) continue;
            source!["name"] = secret.Text("metadata", "name");
        }

        return set;
    }

    /// <summary>Returns a password as PostgreSQL stores it (RFC 5803), so that no command line has it.</summary>
    public static string VerifierOf(JsonObject secret, string key)
    {
        var salt = SHA256.HashData(Encoding.UTF8.GetBytes(secret.Text("metadata", "uid") + key))[..16];
        var password = Convert.FromBase64String(secret.Text("data", key));
        var salted = Rfc2898DeriveBytes.Pbkdf2(password, salt, ScramIterations, HashAlgorithmName.SHA256, 32);
        var storedKey = Convert.ToBase64String(SHA256.HashData(HMACSHA256.HashData(salted, "Client Key"u8)));
        var serverKey = Convert.ToBase64String(HMACSHA256.HashData(salted, "Server Key"u8));
        return $"SCRAM-SHA-256${ScramIterations}:{Convert.ToBase64String(salt)}${storedKey}:{serverKey}";
    }
}
