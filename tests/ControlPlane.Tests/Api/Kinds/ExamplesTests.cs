using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Client.Yaml;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Api.Kinds;

public class ExamplesTests
{
    public static TheoryData<string> Examples => [.. Repository.Files("manifests", ".yaml")];

    [Theory]
    [MemberData(nameof(Examples))]
    public void An_example_is_accepted_unchanged(string path)
    {
        foreach (var manifest in YamlDocuments.Read(Repository.Read(path), path))
        {
            var document = (JsonObject)manifest.Root;
            var kind = GroupVersionKind.From(document["apiVersion"]!.ToString(), document["kind"]!.ToString());
            var resource = KindTable.Served.TryFind(kind, out var known)
                ? known
                : Defined().First(defined => defined.Kind == kind);
            var warnings = new List<string>();
            if (CustomKind.Of(resource) is { } custom)
            {
                custom.Clean(document, null, FieldValidation.Strict, [], warnings);
            }
            else DocumentReader.Clean(document, resource, FieldValidation.Strict, [], warnings);
            var rules = KindTable.RulesOf(resource);
            CanonicalForm.Apply(document, resource);
            rules.Default(document);
            var metadata = document["metadata"]!.AsObject();
            metadata["uid"] = "f0f0f0f0-0000-4000-8000-000000000000";
            metadata["creationTimestamp"] = "2026-01-02T03:04:05Z";
            if (resource.IsNamespaced) metadata["namespace"] = "default";
            rules.PrepareForCreate(
                document, new WriteContext(new(2026, 1, 2, 3, 4, 5, TimeSpan.Zero), metadata["uid"]!.ToString(), "me"));
            Assert.Empty(ObjectValidation.Validate(document, null, resource, null).All);

            // The only expected warnings are those for kinds that are merely stored, and for Traefik's IngressClass.
            rules.Warn(document, warnings);
            var isOnlyStored = resource.Plural == "ingressclasses"
                || (resource is { Plural: not "servicecidrs", Group: not "storage.k8s.io" }
                    && rules is StoredKindRules);
            Assert.True(warnings.Count == (isOnlyStored ? 1 : 0), string.Join('\n', warnings));
        }
    }

    // Test agents always run host processes, so no other test would notice a missing annotation.
    [Theory]
    [MemberData(nameof(Examples))]
    public void An_example_needs_no_registry_unless_it_is_a_tenant_or_from_the_Kubernetes_documentation(string path)
    {
        var text = Repository.Read(path);
        var needsImages = Path.GetFileName(path) is "pi-job.yaml" or "hello-cronjob.yaml" or "databaseserver.yaml"
            || path.StartsWith("manifests/tenants/", StringComparison.Ordinal);
        Assert.Equal(needsImages ? 0 : text.AsSpan().Count(" containers:"),
            text.AsSpan().Count("annotations: {controlplane.dev/runtime: process"));
    }

    // The custom kinds that some examples define and others use.
    private static IEnumerable<ResourceDescriptor> Defined()
    {
        const string Path = "manifests/examples/customresourcedefinition.yaml";
        foreach (var manifest in YamlDocuments.Read(Repository.Read(Path), Path))
        {
            var definition = (JsonObject)manifest.Root;
            KindTable.RulesOf(CustomResourceDefinition.Resource).Default(definition);
            NameClaims.UpdateStatus(definition, [], default);
            foreach (var kind in CustomDefinition.Read(definition, 1)!.Served) yield return kind;
        }
    }
}
