using System.Text.Json.Nodes;
using ControlPlane.Apps.Versions;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Apps.Databases;

/// <summary>Compares the URLs in an app's config with a database's Secret. Pure.</summary>
internal static class DatabaseUrls
{
    /// <summary>Whether the config has the password from before a rotation.</summary>
    /// <param name="secret">Null if it is missing.</param>
    public static bool HasOldPassword(JsonObject config, AppDatabase database, JsonObject? secret)
    {
        if (!DatabaseCredentials.IsRotated(secret)) return false;
        var url = DatabaseCredentials.Decode(config.Text(database.Variable));
        return !url.Contains(DatabaseCredentials.PasswordOf(secret!));
    }

    /// <summary>It may have the other scheme of PostgreSQL, and the password from before a rotation.</summary>
    public static bool IsOwn(string base64, DatabaseObjects database, JsonObject? secret, string? extra = null)
    {
        var url = DatabaseCredentials.Decode(base64);
        var password = secret is null || DatabaseCredentials.IsRotated(secret)
            ? url.Split('@')[0].Split(':')[^1] : DatabaseCredentials.PasswordOf(secret);
        return Normalize(url) == Normalize(database.UrlOf(password, extra));

        static string Normalize(string one) => one.Replace("postgres://", "postgresql://");
    }
}
