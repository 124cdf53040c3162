using System.Text;

namespace ControlPlane.ApiServer.Reads;

/// <summary>What a <see cref="ValueIndex"/> covers.</summary>
/// <param name="Namespace">Null for all namespaces.</param>
/// <param name="Name">A label's key, or the path of a string field in two parts, such as <c>status.phase</c>.</param>
internal sealed record IndexKey(ResourceDescriptor Resource, string? Namespace, string Name, bool IsLabel)
{
    /// <summary>Reads the label or field from stored bytes. Returns "" if it is absent.</summary>
    public string ValueOf(ReadOnlySpan<byte> json)
    {
        var name = Encoding.UTF8.GetBytes(Name).AsSpan();
        if (IsLabel) return JsonSearch.TextOf(JsonSearch.Find(JsonSearch.Find(json, "metadata"u8, "labels"u8), name));
        var dot = name.IndexOf((byte)'.');
        return JsonSearch.TextOf(JsonSearch.Find(json, name[..dot], name[(dot + 1)..]));
    }
}
