using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Tests.Api.Definitions;

/// <summary>A custom kind with the single field <c>x</c>, for tests that need no server.</summary>
internal sealed class OneFieldKind
{
    public OneFieldKind(string schema)
    {
        Definition = JsonNode.Parse("""
            {"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition",
            "metadata":{"name":"notes.a.test"},"spec":{"group":"a.test","scope":"Cluster",
            "names":{"plural":"notes","kind":"Note"},"versions":[{"name":"v1",
            "served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object","properties":{"x":SCHEMA}}}}]}}
            """.Replace("SCHEMA", schema))!.AsObject();
        KindTable.RulesOf(CustomResourceDefinition.Resource).Default(Definition);
        NameClaims.UpdateStatus(Definition, [], default);
    }

    public JsonObject Definition { get; }

    /// <summary>The validation errors that creating the definition would produce.</summary>
    public FieldErrors DefinitionErrors =>
        ObjectValidation.Validate(Definition, null, CustomResourceDefinition.Resource, null);

    /// <summary>The kind as served from the store, even if the definition would now be rejected.</summary>
    public ResourceDescriptor Resource => field ??= CustomDefinition.Read(Definition, 1)!.Stored;

    /// <summary>Prunes, defaults and validates a value.</summary>
    /// <returns>The errors, or "" if the value is valid.</returns>
    public string Check(string value, out JsonNode? stored)
    {
        var document = JsonNode.Parse(
            """{"apiVersion":"a.test/v1","kind":"Note","metadata":{"name":"a"},"x":""" + value + "}")!.AsObject();
        stored = null;
        try
        {
            CustomKind.Of(Resource)!.Clean(document, null, FieldValidation.Ignore, [], []);
            KindTable.RulesOf(Resource).Default(document);
        }
        catch (ApiException rejection)
        {
            return rejection.Message;
        }

        stored = document["x"];
        var errors = ObjectValidation.Validate(document, null, Resource, null);
        return string.Join('\n', errors.All.Select(error => $"{error.Field}: {error.Message}"));
    }
}
