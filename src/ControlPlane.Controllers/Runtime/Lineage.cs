using System.Collections.Immutable;
using System.Text.Json;
using ControlPlane.Api.Documents;

namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// An object's owner references, finalizers and deletion state: all that the owner index and the garbage collector
/// need. Parsed directly from JSON, so that it also works for kinds without a typed view.
/// </summary>
internal sealed record Lineage(ImmutableArray<Lineage.Owner> Owners, ImmutableArray<string> Finalizers,
    bool IsBeingDeleted)
{
    public static readonly Lineage None = new([], [], false);

    public const string ForegroundFinalizer = "foregroundDeletion";
    public const string OrphanFinalizer = "orphan";

    /// <summary>The UID of the owner with <c>controller: true</c>, or null.</summary>
    public string? ControllerUid
    {
        get
        {
            foreach (var owner in Owners)
            {
                if (owner.IsController) return owner.Uid;
            }

            return null;
        }
    }

    /// <summary>Whether the object is in foreground deletion, waiting for its dependents to be deleted.</summary>
    public bool WaitsForDependents => IsBeingDeleted && Finalizers.Contains(ForegroundFinalizer);

    /// <summary>Whether the object is being deleted and is waiting for its dependents to be orphaned.</summary>
    public bool WaitsForOrphaning => IsBeingDeleted && Finalizers.Contains(OrphanFinalizer);

    /// <summary>Compares by value. The record's own equality compares the arrays by reference.</summary>
    public bool ContentEquals(Lineage other) =>
        IsBeingDeleted == other.IsBeingDeleted && Owners.AsSpan().SequenceEqual(other.Owners.AsSpan())
            && Finalizers.AsSpan().SequenceEqual(other.Finalizers.AsSpan());

    /// <summary>Parses an object's metadata and skips the rest of the document.</summary>
    public static Lineage Read(ReadOnlySpan<byte> json)
    {
        var metadata = JsonSearch.Find(json, "metadata"u8);

        // Three vectorized searches are cheaper than parsing even a few tokens.
        if (metadata.IndexOf("ownerReferences"u8) < 0 && metadata.IndexOf("finalizers"u8) < 0
            && metadata.IndexOf("deletionTimestamp"u8) < 0) return None;
        var reader = new Utf8JsonReader(metadata);
        reader.Read();
        return ReadMetadata(ref reader);
    }

    private static Lineage ReadMetadata(ref Utf8JsonReader reader)
    {
        if (reader.TokenType != JsonTokenType.StartObject) return None;
        var owners = ImmutableArray<Owner>.Empty;
        var finalizers = ImmutableArray<string>.Empty;
        var isBeingDeleted = false;
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            if (reader.ValueTextEquals("ownerReferences"u8)) owners = ReadOwners(ref reader);
            else if (reader.ValueTextEquals("finalizers"u8)) finalizers = ReadStrings(ref reader);
            else
            {
                var isDeletion = reader.ValueTextEquals("deletionTimestamp"u8);
                reader.Read();
                if (isDeletion) isBeingDeleted = reader.TokenType == JsonTokenType.String;
                reader.Skip();
            }
        }

        // Most objects have neither; one shared instance keeps the caches small.
        return owners.IsEmpty && finalizers.IsEmpty && !isBeingDeleted ? None : new(owners, finalizers, isBeingDeleted);
    }

    private static ImmutableArray<Owner> ReadOwners(ref Utf8JsonReader reader)
    {
        reader.Read();
        if (reader.TokenType != JsonTokenType.StartArray) return [];
        var owners = ImmutableArray.CreateBuilder<Owner>(1);
        while (reader.Read() && reader.TokenType == JsonTokenType.StartObject) owners.Add(ReadOwner(ref reader));
        return owners.DrainToImmutable();
    }

    private static Owner ReadOwner(ref Utf8JsonReader reader)
    {
        string apiVersion = "", kind = "", name = "", uid = "";
        bool isController = false, blocksDeletion = false;
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var property = reader.GetString();
            reader.Read();
            switch (property)
            {
                case "apiVersion": apiVersion = reader.GetString() ?? ""; break;
                case "kind": kind = reader.GetString() ?? ""; break;
                case "name": name = reader.GetString() ?? ""; break;
                case "uid": uid = reader.GetString() ?? ""; break;
                case "controller": isController = reader.TokenType == JsonTokenType.True; break;
                case "blockOwnerDeletion": blocksDeletion = reader.TokenType == JsonTokenType.True; break;
                default: reader.Skip(); break;
            }
        }

        return new(apiVersion, kind, name, uid, isController, blocksDeletion);
    }

    private static ImmutableArray<string> ReadStrings(ref Utf8JsonReader reader)
    {
        reader.Read();
        if (reader.TokenType != JsonTokenType.StartArray) return [];
        var strings = ImmutableArray.CreateBuilder<string>(1);
        while (reader.Read() && reader.TokenType == JsonTokenType.String) strings.Add(reader.GetString()!);
        return strings.DrainToImmutable();
    }

    /// <summary>One owner reference.</summary>
    internal sealed record Owner(string ApiVersion, string Kind, string Name, string Uid, bool IsController,
        bool BlocksDeletion);
}
