using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Formats;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Server.Hosting;

/// <summary>
/// Adapts the client library's YAML support for the API server. It is injected, because the pure Api project takes no
/// packages, and ApiServer does not reference Client.
/// </summary>
internal sealed class YamlCodec : IYamlCodec
{
    public JsonNode? Decode(ReadOnlySpan<byte> utf8, ISet<(string Key, long Line)> repeatedKeys)
    {
        try
        {
            return YamlDocuments.ReadLenient(utf8, "body", repeatedKeys).FirstOrDefault()?.Root;
        }
        catch (ManifestException exception)
        {
            throw new FormatException(exception.Message, exception);
        }
    }

    public byte[] Encode(JsonNode document) => Encoding.UTF8.GetBytes(YamlDocuments.Write(document, sortKeys: true));
}
