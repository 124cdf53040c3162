using System.Text;

namespace ControlPlane.Client.Events;

/// <summary>
/// A hash for generated names that, unlike <see cref="string.GetHashCode()"/>, is stable across processes and versions.
/// </summary>
public static class StableHash
{
    /// <summary>Computes FNV-1a over the UTF-8 bytes, followed by a finalizer that mixes the bits.</summary>
    public static ulong Of(string text)
    {
        var hash = 14_695_981_039_346_656_037UL;
        foreach (var octet in Encoding.UTF8.GetBytes(text)) hash = (hash ^ octet) * 1_099_511_628_211UL;
        hash ^= hash >> 33;
        hash *= 0xff51afd7ed558ccdUL;
        return hash ^ (hash >> 33);
    }
}
