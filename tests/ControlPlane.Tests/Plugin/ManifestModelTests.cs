using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Plugin;
using k8s.Models;

namespace ControlPlane.Tests.Plugin;

/// <summary>Tests manifests created from the official client's model classes.</summary>
public sealed class ManifestModelTests
{
    private readonly V1Deployment _model = new()
    {
        Metadata = new() { Name = "web" },
        Spec = new()
        {
            Replicas = 2,
            Strategy = new() { RollingUpdate = new() { MaxSurge = "25%", MaxUnavailable = 1 } },
            Selector = new() { MatchLabels = new Dictionary<string, string> { ["App"] = "web" } },
            Template = new()
            {
                Spec = new()
                {
                    Containers =
                    [
                        new()
                        {
                            Name = "c",
                            Resources = new()
                            {
                                Limits = new Dictionary<string, ResourceQuantity> { ["cpu"] = new("1500m") },
                            },
                        },
                    ],
                },
            },
        },
    };

    [Fact]
    public void A_model_becomes_the_same_object()
    {
        var manifest = Manifest.OfModel<Deployment>(_model);
        Assert.Equal("web", manifest.Metadata.Name);
        var expected = JsonNode.Parse("""
            {"metadata":{"name":"web"},
             "spec":{"replicas":2,"selector":{"matchLabels":{"App":"web"}},
                     "strategy":{"rollingUpdate":{"maxSurge":"25%","maxUnavailable":1}},
                     "template":{"spec":{"containers":[{"name":"c","resources":{"limits":{"cpu":"1500m"}}}]}}}}
            """);
        Assert.True(JsonNode.DeepEquals(expected, manifest.Document), manifest.Document.ToJsonString());
    }

    [Fact]
    public void A_model_of_another_kind_is_rejected()
    {
        _model.Kind = "Deployment";
        Assert.StartsWith("the model is a Deployment, not a ConfigMap",
            Assert.Throws<ArgumentException>(() => Manifest.OfModel<ConfigMap>(_model)).Message);
    }
}
