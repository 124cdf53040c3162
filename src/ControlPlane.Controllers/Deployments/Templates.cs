using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Events;

namespace ControlPlane.Controllers.Deployments;

/// <summary>Compares and hashes pod templates.</summary>
internal static class Templates
{
    /// <summary>The label that distinguishes the pods of different templates.</summary>
    public const string HashLabel = "pod-template-hash";

    // The same alphabet as generated pod names: no vowels and no digits that resemble letters.
    private const string Alphabet = "bcdfghjklmnpqrstvwxz2456789";
    private const int HashLength = 10;

    // Every reconcile compares the whole history. Views are immutable and cached.
    private static readonly ConditionalWeakTable<PodTemplate, byte[]> Digests = [];

    /// <summary>Whether two templates yield the same pods, apart from the hash label. Empty values and defaults do not
    /// matter, so equal templates may differ in <see cref="HashOf"/>.</summary>
    public static bool AreEqual(PodTemplate left, PodTemplate right) =>
        Digests.GetValue(left, DigestOf).AsSpan().SequenceEqual(Digests.GetValue(right, DigestOf));

    /// <summary>A copy with the keys sorted at every depth, as Go serializes a map.</summary>
    public static JsonNode? Sorted(JsonNode? node) => node switch
    {
        JsonObject members => new JsonObject(members.OrderBy(member => member.Key, StringComparer.Ordinal)
            .Select(member => KeyValuePair.Create(member.Key, Sorted(member.Value)))),
        JsonArray items => new JsonArray([.. items.Select(Sorted)]),
        _ => node?.DeepClone(),
    };

    /// <summary>The template without the hash label.</summary>
    public static JsonObject WithoutHash(PodTemplate template)
    {
        var document = JsonObject.Create(template.Raw)!;
        if (document["metadata"] is not JsonObject metadata || metadata["labels"] is not JsonObject labels
            || !labels.ContainsKey(HashLabel))
        {
            return document;
        }

        document = (JsonObject)document.DeepClone();
        ((JsonObject)document["metadata"]!["labels"]!).Remove(HashLabel);
        return document;
    }

    /// <summary>Returns a short hash of the template that does not depend on field order.</summary>
    /// <param name="collisionCount">The number of name collisions so far.</param>
    public static string HashOf(PodTemplate template, int collisionCount)
    {
        var text = new StringBuilder();
        WriteSorted(text, template.Raw);
        var number = StableHash.Of($"{text}{collisionCount}");
        Span<char> hash = stackalloc char[HashLength];
        for (var place = 0; place < HashLength; place++)
        {
            hash[place] = Alphabet[(int)(number % (ulong)Alphabet.Length)];
            number /= (ulong)Alphabet.Length;
        }

        return hash.ToString();
    }

    private static byte[] DigestOf(PodTemplate template)
    {
        var content = TemplateContent.Normalize(template.Raw);
        if (content.Object("metadata", "labels") is { } labels && labels.Remove(HashLabel) && labels.Count == 0)
        {
            content.Metadata().Remove("labels");
        }

        return SHA256.HashData(StoredForm.Encode((JsonObject)Sorted(content)!));
    }

    private static void WriteSorted(StringBuilder text, JsonElement value)
    {
        switch (value.ValueKind)
        {
            case JsonValueKind.Object:
                text.Append('{');
                foreach (var field in value.EnumerateObject().OrderBy(field => field.Name, StringComparer.Ordinal))
                {
                    text.Append(field.Name).Append(':');
                    WriteSorted(text, field.Value);
                    text.Append(',');
                }

                text.Append('}');
                break;
            case JsonValueKind.Array:
                text.Append('[');
                foreach (var item in value.EnumerateArray())
                {
                    WriteSorted(text, item);
                    text.Append(',');
                }

                text.Append(']');
                break;
            default:
                text.Append(value.GetRawText());
                break;
        }
    }
}
