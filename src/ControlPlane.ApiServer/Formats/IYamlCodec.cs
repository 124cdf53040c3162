using System.Text.Json.Nodes;

namespace ControlPlane.ApiServer.Formats;

/// <summary>
/// Encodes and decodes YAML bodies. The executable supplies the implementation from the Client project, so the server
/// needs no YAML library.
/// </summary>
public interface IYamlCodec
{
    /// <summary>Parses the first YAML document into JSON.</summary>
    /// <exception cref="FormatException">
    /// Invalid YAML. The message gives the line, the column and what was expected.
    /// </exception>
    JsonNode? Decode(ReadOnlySpan<byte> utf8);

    /// <summary>Encodes the document as UTF-8 YAML, with sorted keys and a trailing newline.</summary>
    byte[] Encode(JsonNode document);
}
