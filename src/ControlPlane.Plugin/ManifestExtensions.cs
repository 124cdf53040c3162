using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Plugin;

/// <summary>Creates manifests from YAML and from the model classes of other libraries.</summary>
public static class ManifestExtensions
{
    private static readonly JsonSerializerOptions ModelOptions = new(JsonSerializerDefaults.Web)
    {
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    };

    extension(Manifest)
    {
        /// <summary>
        /// Creates a manifest from YAML, in which <c>apiVersion</c> and <c>kind</c> are not needed.
        /// <code>
        /// Manifest.Of&lt;Service&gt;($$"""
        ///     spec:
        ///       ports:
        ///       - port: {{site.Spec.Port}}
        ///     """)
        /// </code>
        /// </summary>
        /// <typeparam name="T">The object's kind.</typeparam>
        /// <exception cref="ManifestException">The string is not a single valid YAML object.</exception>
        public static Manifest Of<T>(ManifestText yaml) where T : class, IResource<T>
        {
            var documents = YamlDocuments.Read(yaml.Yaml, $"the manifest of a {T.Resource.Kind.Kind}");
            return documents is [{ Root: JsonObject root }] && yaml.Fill(root) is JsonObject document
                ? new(T.Resource, document)
                : throw new ManifestException(
                    $"the manifest of a {T.Resource.Kind.Kind}", 1, 0, "not a single object",
                    "write fields such as spec:");
        }

        /// <summary>
        /// Creates a manifest from another library's model class, such as those in the KubernetesClient package:
        /// <c>Manifest.OfModel&lt;Deployment&gt;(new V1Deployment { … })</c>. Null fields are omitted.
        /// </summary>
        /// <typeparam name="T">The object's kind.</typeparam>
        /// <exception cref="ArgumentException">
        /// The model does not serialize to a JSON object, or is of another kind.
        /// </exception>
        public static Manifest OfModel<T>(object model) where T : class, IResource<T>
        {
            var kind = T.Resource.Kind;
            if (JsonSerializer.SerializeToNode(model, ModelOptions) is not JsonObject document)
            {
                throw new ArgumentException($"a {model.GetType().Name} is not a JSON object", nameof(model));
            }

            if (document["kind"]?.ToString() is { } other && other != kind.Kind)
            {
                throw new ArgumentException($"the model is a {other}, not a {kind.Kind}", nameof(model));
            }

            return new(T.Resource, document);
        }
    }
}
