using System.Text.Json.Nodes;

namespace ControlPlane.ApiServer.Formats;

/// <summary>
/// Encodes and decodes YAML bodies. The executable supplies the implementation from the Client project, so the server
/// needs no YAML library.
/// </summary>
public interface IYamlCodec
{
    /// <summary>Parses the first YAML document into JSON.</summary>
    /// <param name="repeatedKeys">Receives each duplicate key that has replaced another value.</param>
    /// <exception cref="FormatException">
    /// Invalid YAML. The message gives the line, the column and what was expected.
    /// </exception>
    JsonNode? Decode(ReadOnlySpan<byte> utf8, ISet<(string Key, long Line)> repeatedKeys);

    /// <summary>Encodes the document as UTF-8 YAML, with sorted keys and a trailing newline.</summary>
    byte[] Encode(JsonNode document);
}
