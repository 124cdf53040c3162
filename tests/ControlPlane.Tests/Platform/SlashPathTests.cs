namespace ControlPlane.Tests.Platform;

[Trait("System", "Any")]
public sealed class SlashPathTests
{
    [Theory]
    [InlineData("/run/secrets", "pw", "/run/secrets/pw")]
    [InlineData("/", "shop", "/shop")]
    [InlineData("/shop", "", "/shop")]
    [InlineData("", "a", "a")]
    [InlineData("/shop", "/db", "/db")]
    [InlineData("/shop", @"c:\db", @"/shop/c:\db")]
    public void Paths_are_combined_as_on_Linux(string directory, string path, string expected) =>
        Assert.Equal(expected, SlashPath.Combine(directory, path));
}
