using System.Collections.Immutable;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Patches;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Runtime.Plugins;

namespace ControlPlane.Plugin;

/// <summary>A plug-in's defaulters and validators, which turn an AdmissionReview into its response.</summary>
internal sealed class AdmissionHandlers
{
    private readonly ImmutableArray<KindHandlers> _kinds;

    private AdmissionHandlers(ImmutableArray<KindHandlers> kinds) => _kinds = kinds;

    /// <summary>The kinds that have a defaulter or a validator.</summary>
    public IEnumerable<ResourceDescriptor> Reviewed => _kinds.Select(kind => kind.Resource);

    public IEnumerable<ResourceDescriptor> Defaulted =>
        _kinds.Where(kind => kind.HasDefaulter).Select(kind => kind.Resource);

    public bool IsEmpty => _kinds.IsEmpty;

    /// <exception cref="ArgumentException">A handler is for a kind that the plug-in may not admit.</exception>
    public static AdmissionHandlers Of(Assembly assembly) => Of(assembly.GetTypes(), ReconcilerSet.Of(assembly).Kinds);

    /// <inheritdoc cref="Of(Assembly)"/>
    public static AdmissionHandlers Of(IEnumerable<Type> types, IReadOnlyCollection<ResourceDescriptor> reconciled)
    {
        var found =
            from type in types
            where !type.IsAbstract
            orderby type.FullName
            from contract in type.GetInterfaces()
            where contract.IsGenericType && contract.GetGenericTypeDefinition() is var open
                && (open == typeof(IAdmissionDefaulter<>) || open == typeof(IAdmissionValidator<>))
            group type by contract.GenericTypeArguments[0];
        var kinds = ImmutableArray.CreateBuilder<KindHandlers>();
        foreach (var group in found)
        {
            List<object> instances = [.. group.Distinct().Select(Instantiate)];
            var kind = (KindHandlers)Activator.CreateInstance(
                typeof(TypedHandlers<>).MakeGenericType(group.Key), instances)!;
            // While the plug-in is down, nobody could write a built-in kind, not even to repair the plug-in.
            if (kind.Resource.Group.Length == 0 || ResourceFacts.HasGroup(kind.Resource.Group))
            {
                throw new ArgumentException($"{group.First().Name} admits the built-in kind {group.Key.Name}; a plug-in"
                    + " admits only custom kinds. Use a ValidatingAdmissionPolicy or a webhook");
            }

            if (!reconciled.Any(resource => resource.Kind == kind.Resource.Kind))
            {
                throw new ArgumentException($"{group.First().Name} admits {group.Key.Name}, which the plug-in does not"
                    + $" reconcile; implement IReconciler<{group.Key.Name}> as well");
            }

            kinds.Add(kind);
        }

        return new(kinds.ToImmutable());
    }

    /// <summary>Returns the AdmissionReview that responds to one. Does not throw if a handler does.</summary>
    /// <param name="log">Receives the exceptions of handlers.</param>
    public JsonObject Review(JsonNode? review, bool isMutating, TextWriter log)
    {
        var request = review.Object("request");
        var response = new JsonObject { ["uid"] = request.Text("uid"), ["allowed"] = true };
        var wanted = new GroupVersionKind(
            request.Text("kind", "group"), request.Text("kind", "version"), request.Text("kind", "kind"));
        try
        {
            if (_kinds.FirstOrDefault(kind => kind.Resource.Kind == wanted) is not { } handlers
                || request.Object("object") is not { } document)
            {
                Deny(500, "InternalError", $"the plug-in does not admit {wanted}; retry if it is being replaced");
            }
            else if (isMutating)
            {
                if (PatchFor(document, handlers.Default(document)) is { Count: > 0 } patch)
                {
                    response["patchType"] = "JSONPatch";
                    response["patch"] = Convert.ToBase64String(JsonBytes.Of(patch));
                }
            }
            else if (handlers.Validate(document, request.Object("oldObject")) is [_, ..] problems)
            {
                Deny(422, "Invalid", string.Join("; ", problems));
            }
        }
        catch (Exception error)
        {
            // The schema is checked after defaulting and explains a missing field better than an exception does. If
            // the object passes it, the validating stage repeats the defaulting and reports the exception.
            if (!isMutating)
            {
                log.WriteLine($"admission of {wanted.Kind} {request.Text("name")} failed: {error}");
                var site = ExceptionSite.Find(error) is { } line ? $" at {line}" : "";
                Deny(500, "InternalError", $"the plug-in threw {error.GetType().Name}{site}: {error.Message}");
            }
        }

        return new() { ["apiVersion"] = "admission.k8s.io/v1", ["kind"] = "AdmissionReview", ["response"] = response };

        void Deny(int code, string reason, string message)
        {
            response["allowed"] = false;
            response["status"] = new JsonObject { ["code"] = code, ["reason"] = reason, ["message"] = message };
        }
    }

    private static object Instantiate(Type type) => type.GetConstructor(Type.EmptyTypes) is { } constructor
        ? constructor.Invoke(BindingFlags.DoNotWrapExceptions, null, [], null)
        : throw new ArgumentException($"{type.Name} is used at admission and needs a public parameterless constructor");

    // Converts a merge patch to the JSON patch that replaces the top-level fields that it changes.
    private static JsonArray PatchFor(JsonObject document, JsonObject changes)
    {
        var changed = MergePatch.Apply((JsonObject)document.DeepClone(), changes);
        var patch = new JsonArray();
        foreach (var (name, _) in changes)
        {
            if (JsonNode.DeepEquals(document[name], changed[name])) continue;
            var path = $"/{name.Replace("~", "~0").Replace("/", "~1")}";
            patch.Add(changed[name] is { } value
                ? new JsonObject { ["op"] = "add", ["path"] = path, ["value"] = value.DeepClone() }
                : new JsonObject { ["op"] = "remove", ["path"] = path });
        }

        return patch;
    }

    private abstract class KindHandlers
    {
        public abstract ResourceDescriptor Resource { get; }

        public abstract bool HasDefaulter { get; }

        /// <summary>Returns the defaults as a merge patch.</summary>
        public abstract JsonObject Default(JsonObject document);

        public abstract List<string> Validate(JsonObject document, JsonObject? old);
    }

    private sealed class TypedHandlers<T>(List<object> instances) : KindHandlers where T : class, IResource<T>
    {
        public override ResourceDescriptor Resource => T.Resource;

        public override bool HasDefaulter => instances.OfType<IAdmissionDefaulter<T>>().Any();

        public override JsonObject Default(JsonObject document)
        {
            var view = Read(document);
            // Serialize first, because a defaulter may modify a collection in place.
            var before = Write(view);
            foreach (var defaulter in instances.OfType<IAdmissionDefaulter<T>>()) view = defaulter.Default(view);
            return MergePatch.Between(before, Write(view));
        }

        public override List<string> Validate(JsonObject document, JsonObject? old)
        {
            if (HasDefaulter) Default(document);
            var view = Read(document);
            var oldView = old is null ? null : ReadStored(old, document);
            return [.. instances.OfType<IAdmissionValidator<T>>().SelectMany(one => one.Validate(view, oldView))];
        }

        // An earlier version may have stored values that the record cannot read. The update's values replace them, so
        // that the object can be corrected while the rules for its other fields still apply.
        private static T ReadStored(JsonObject stored, JsonObject update)
        {
            if (TryRead(stored) is { } view) return view;
            var readable = (JsonObject)update.DeepClone();
            CopyReadable(stored, readable);
            return Read(readable);

            void CopyReadable(JsonObject from, JsonObject to)
            {
                foreach (var (name, added) in to.Where(field => !from.ContainsKey(field.Key)).ToList())
                {
                    to.Remove(name);
                    if (TryRead(readable) is null) to[name] = added;
                }

                foreach (var (name, value) in from)
                {
                    var updated = to[name];
                    to[name] = value?.DeepClone();
                    if (TryRead(readable) is not null) continue;
                    if (updated is null) to.Remove(name);
                    else to[name] = updated;
                    if (value is JsonObject inner && updated is JsonObject target) CopyReadable(inner, target);
                }
            }
        }

        private static T? TryRead(JsonObject document)
        {
            try
            {
                return Read(document);
            }
            catch (JsonException)
            {
                return null;
            }
        }

        private static T Read(JsonObject document) => document.Deserialize(T.TypeInfo)!;

        private static JsonObject Write(T view) => (JsonObject)JsonSerializer.SerializeToNode(view, T.TypeInfo)!;
    }
}
