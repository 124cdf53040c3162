using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Definitions;

/// <summary>
/// Handles integers written as <c>1.0</c> or <c>1e3</c>. Kubernetes stores them as plain integers, and typed clients
/// could not deserialize them otherwise.
/// </summary>
internal static class WholeNumbers
{
    // Beyond this a double no longer holds every integer.
    private const double ExactMax = 1L << 53;

    /// <summary>Reads an integer in floating-point notation. Returns false for a plain integer.</summary>
    public static bool TryRead(JsonNode? node, out long whole)
    {
        whole = 0;
        if (node?.GetValueKind() != JsonValueKind.Number || JsonNumbers.TryRead(node, out _)) return false;
        if (StructuralSchema.NumberOf(node) is not { } number) return false;
        if (!double.IsInteger(number) || Math.Abs(number) > ExactMax) return false;
        whole = (long)number;
        return true;
    }

    /// <summary>Rewrites all such numbers as plain integers, in place.</summary>
    public static void Normalize(JsonNode? node)
    {
        if (node is JsonArray items)
        {
            for (var i = 0; i < items.Count; i++)
            {
                if (TryRead(items[i], out var whole)) items[i] = JsonNumbers.Create(whole);
                else Normalize(items[i]);
            }
        }

        if (node is not JsonObject members) return;
        for (var i = 0; i < members.Count; i++)
        {
            var (name, member) = members.GetAt(i);
            if (TryRead(member, out var whole)) members[name] = JsonNumbers.Create(whole);
            else Normalize(member);
        }
    }
}
