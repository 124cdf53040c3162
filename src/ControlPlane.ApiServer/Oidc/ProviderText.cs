namespace ControlPlane.ApiServer.Oidc;

/// <summary>Reads a provider's JSON as UTF-8. Like Go, it ignores the charset, which some providers misspell.</summary>
internal static class ProviderText
{
    /// <exception cref="HttpRequestException">The request failed, or its status is not a success.</exception>
    public static async Task<string> GetAsync(HttpClient http, string url) => Decode(await http.GetByteArrayAsync(url));

    public static string Decode(byte[] body) => new StreamReader(new MemoryStream(body)).ReadToEnd();
}
