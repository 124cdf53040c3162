using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Setup;

namespace ControlPlane.Tests.Cli.Setup;

public sealed class AddressChoiceTests
{
    private const string Public = "198.51.100.1";

    [Theory]
    [InlineData("\n", "10.0.0.1")]
    [InlineData(" 198.51.100.1\n", Public)]
    public async Task A_person_chooses_and_is_offered_the_private_link(string typed, string chosen) =>
        Assert.Equal(chosen, await ChooseAsync(typed, TextWriter.Null));

    [Theory]
    [InlineData("")]
    [InlineData("yes\n")]
    public Task Anything_but_an_address_stops_the_setup(string typed) =>
        Assert.ThrowsAsync<UserException>(() => ChooseAsync(typed, TextWriter.Null));

    [Fact]
    public async Task A_script_keeps_the_default_route_and_gets_the_flag()
    {
        using var errors = new StringWriter();
        Assert.Equal(Public, await ChooseAsync(null, errors));
        Assert.Contains("setup --node-ip 10.0.0.1", errors.ToString());
    }

    private static async Task<string> ChooseAsync(string? typed, TextWriter errors)
    {
        using var input = new StringReader(typed ?? "");
        var terminal = new Terminal(TextWriter.Null, errors, input) { CanPrompt = typed is not null };
        var choice = new AddressChoice([("eth0", Public), ("eth0", "10.19.0.5"), ("eth1", "10.0.0.1")], terminal);
        return (await choice.ChooseFirstAsync(Public, CancellationToken.None)).Address;
    }
}
