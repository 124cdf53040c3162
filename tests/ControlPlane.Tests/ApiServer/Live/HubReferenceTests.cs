using System.Reflection;
using ControlPlane.ApiServer.Live;
using ControlPlane.Harness;
using MessagePack;

namespace ControlPlane.Tests.ApiServer.Live;

/// <summary>Compares the hub's reference page with the hub type.</summary>
public sealed class HubReferenceTests
{
    private static readonly string Page = Repository.Read("docs/reference/live-hub.md");

    private static readonly MethodInfo[] Methods =
        typeof(LiveHub).GetMethods(BindingFlags.Public | BindingFlags.Instance | BindingFlags.DeclaredOnly);

    [Fact]
    public void The_overview_lists_exactly_the_methods_of_the_hub() => Assert.Equal(
        Methods.Select(method => method.Name).Order(),
        Page.Split('\n').Where(line => line.StartsWith("| [`")).Select(line => line.Split('`')[1]).Order());

    [Fact]
    public void Each_method_has_a_section_that_names_every_key_of_its_request_and_its_messages()
    {
        Assert.All(Methods, method =>
        {
            var section = Assert.Single(Page.Split("\n## "), text => text.StartsWith($"{method.Name}\n"));
            var code = string.Join(' ', section.Split('`').Where((_, index) => index % 2 == 1));
            var keys = KeysOf(method.GetParameters()[0].ParameterType).Concat(KeysOf(method.ReturnType)).ToList();
            Assert.NotEmpty(keys);
            Assert.Contains($"{method.Name}(", code);
            Assert.All(keys, key => Assert.Matches($@"\b{key}\b", code));
        });
    }

    private static IEnumerable<string> KeysOf(Type type) => type.IsGenericType
        ? type.GetGenericArguments().SelectMany(KeysOf)
        : type.GetProperties().SelectMany(property => property.GetCustomAttribute<KeyAttribute>() is { } key
            ? KeysOf(property.PropertyType).Append(key.StringKey!) : []);
}
