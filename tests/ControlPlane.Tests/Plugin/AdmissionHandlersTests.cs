using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Records;
using ControlPlane.Plugin;

namespace ControlPlane.Tests.Plugin;

/// <summary>Tests how a plug-in responds to admission reviews.</summary>
public sealed class AdmissionHandlersTests
{
    private readonly AdmissionHandlers _handlers = AdmissionHandlers.Of([typeof(Crates)], [Crate.Resource]);

    [Fact]
    public void Defaulting_keeps_the_fields_that_the_record_does_not_model()
    {
        const string Stored = """{"metadata":{"name":"a","x":1},"spec":{"size":1,"other":[1]},"more":true}""";
        var patch = JsonNode.Parse(Convert.FromBase64String(Review(Stored, isMutating: true).Text("patch")));
        var patched = Patch.Apply(PatchKind.Json, (JsonObject)JsonNode.Parse(Stored)!, patch, Crate.Resource);
        Assert.True(JsonNode.DeepEquals(JsonNode.Parse(Stored.Replace("[1]", """[1],"label":"A" """)), patched));
    }

    [Fact]
    public void An_object_with_all_defaults_gets_no_patch() =>
        Assert.Null(Review("""{"spec":{"size":1,"label":"x"}}""", isMutating: true)["patch"]);

    [Fact]
    public void Validation_sees_the_old_object_and_reports_every_problem()
    {
        Assert.True(Review("""{"spec":{"size":1}}""", isMutating: false).Flag("allowed"));
        var response = Review("""{"spec":{"size":-1}}""", isMutating: false, """{"spec":{"size":1}}""");
        Assert.Equal(
            (false, 422, "negative; shrinks"),
            (response.Flag("allowed"), response.Number("status", "code"), response.Text("status", "message")));
    }

    [Theory]
    [InlineData("""{"spec":{"size":"2Gi"}}""", "")]
    [InlineData("""{"spec":[]}""", "")]
    [InlineData("""{"spec":{"size":1},"status":{"size":{}}}""", "")]
    [InlineData("""{"spec":{"label":7,"size":2}}""", "shrinks")]
    public void An_unreadable_stored_field_can_be_corrected_and_the_others_are_validated(string old, string problem)
    {
        var response = Review("""{"spec":{"size":1,"label":"x"}}""", isMutating: false, old);
        Assert.Equal(problem, response.Text("status", "message"));
        Assert.Equal(problem.Length == 0, response.Flag("allowed"));
    }

    [Theory]
    [InlineData("""{"metadata":{"name":"a"}}""")]
    [InlineData("""{"spec":{"size":"large"}}""")]
    public void An_exception_in_a_defaulter_is_left_to_the_schema_and_then_denies(string document)
    {
        Assert.True(Review(document, isMutating: true).Flag("allowed"));
        Assert.StartsWith("the plug-in threw", Review(document, isMutating: false).Text("status", "message"));
    }

    [Theory]
    [InlineData(typeof(Crates), "which the plug-in does not reconcile")]
    [InlineData(typeof(Pods), "the built-in kind Pod")]
    public void Only_reconciled_custom_kinds_are_admitted(Type handler, string message) => Assert.Contains(
        message, Assert.Throws<ArgumentException>(() => AdmissionHandlers.Of([handler], [Pod.Resource])).Message);

    private JsonObject Review(string document, bool isMutating, string old = "null") => _handlers.Review(
        JsonNode.Parse($$"""
            {"request": {"uid": "1", "kind": {"group": "test.dev", "version": "v1", "kind": "Crate"},
              "object": {{document}}, "oldObject": {{old}} } }
            """), isMutating, TextWriter.Null).Object("response")!;

    [Resource("test.dev/v1", "crates")]
    public sealed record Crate : Custom<Crate, CrateSpec, CrateSpec>;

    public sealed record CrateSpec(int Size, string? Label = null);

    public sealed class Crates : IAdmissionDefaulter<Crate>, IAdmissionValidator<Crate>
    {
        public Crate Default(Crate resource) =>
            resource with { Spec = resource.Spec with { Label = resource.Spec.Label ?? "A" } };

        public IEnumerable<string> Validate(Crate resource, Crate? old)
        {
            if (resource.Spec.Size < 0) yield return "negative";
            if (resource.Spec.Size < old?.Spec.Size) yield return "shrinks";
        }
    }

    public sealed class Pods : IAdmissionValidator<Pod>
    {
        public IEnumerable<string> Validate(Pod resource, Pod? old) => [];
    }
}
