using System.Buffers.Text;
using System.Text;
using System.Text.Json;

namespace ControlPlane.ApiServer.Reads;

/// <summary>
/// The position of the next page of a list, encoded as base64url of
/// <c>{"v":"meta.k8s.io/v1","rv":439,"start":"/l02\u0000"}</c>. <c>start</c> is the page's first key, relative to the
/// list's prefix. All pages use one revision, so they have no gaps or duplicates.
/// </summary>
/// <param name="Start">Has a leading slash.</param>
internal readonly record struct ContinueToken(long Revision, string Start)
{
    /// <summary>The revision of a token that continues an expired list at the latest revision.</summary>
    public const long Latest = -1;

    /// <summary>The Unix time in seconds at which the list expires even if its revision is retained, or null.</summary>
    public long? ExpiresAt { get; init; }

    public string Encode()
    {
        var start = JsonSerializer.Serialize(Start, SmallJson.Default.String);
        var expiry = ExpiresAt is { } seconds ? $",\"exp\":{seconds}" : "";
        var json = $"{{\"v\":\"meta.k8s.io/v1\",\"rv\":{Revision},\"start\":{start}{expiry}}}";
        return Base64Url.EncodeToString(Encoding.UTF8.GetBytes(json));
    }

    /// <exception cref="ApiException">400 for an invalid token.</exception>
    public static ContinueToken Decode(string text)
    {
        try
        {
            using var document = JsonDocument.Parse(Base64Url.DecodeFromChars(
                text.TrimEnd('=').Replace('+', '-').Replace('/', '_')));
            var root = document.RootElement;
            if (root.ValueKind != JsonValueKind.Object || !root.TryGetProperty("v", out var version)
                || version.GetString() != "meta.k8s.io/v1")
            {
                throw ApiErrors.BadRequest("invalid continue token: continue key is not valid: unknown version; start"
                    + " the list again without it");
            }

            var start = root.GetProperty("start").GetString() ?? "";
            var revision = root.GetProperty("rv").GetInt64();
            if (!start.StartsWith('/') || revision is <= 0 and not Latest)
            {
                throw new FormatException("start and rv are out of range");
            }

            return new ContinueToken(revision, start)
            {
                ExpiresAt = root.TryGetProperty("exp", out var expiry) ? expiry.GetInt64() : null,
            };
        }
        catch (Exception exception) when (
            exception is FormatException or JsonException or KeyNotFoundException or InvalidOperationException)
        {
            throw ApiErrors.BadRequest($"invalid continue token: continue key is not valid: {exception.Message}");
        }
    }
}
