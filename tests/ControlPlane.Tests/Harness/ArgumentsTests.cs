using ControlPlane.Harness;

namespace ControlPlane.Tests.Harness;

public sealed class ArgumentsTests
{
    private const string Options = "options: [200] [put|get] [--nodes 10] [--placement free|apart] [--quick]";

    [Theory]
    [InlineData("", "200 put 10 free False")]
    [InlineData("get", "200 get 10 free False")]
    [InlineData("7 --quick --placement apart get --nodes 5", "7 get 5 apart True")]
    public void Words_are_read_in_any_order(string line, string expected) => Assert.Equal(expected, Read(line));

    [Theory]
    [InlineData("--node 5", $"\"--node\" is unknown, or one too many\n{Options}")]
    [InlineData("--nodes 5 --nodes 6", $"\"--nodes\" is unknown, or one too many\n{Options}")]
    [InlineData("put get", $"\"get\" is unknown, or one too many\n{Options}")]
    [InlineData("--help", Options)]
    [InlineData("--nodes", "--nodes: give a value behind it")]
    [InlineData("--nodes 5k", "--nodes \"5k\": give a whole number, such as 10")]
    [InlineData("2k", "the count \"2k\": give a whole number, such as 200")]
    [InlineData("--placement apar", "--placement \"apar\": give one of free, apart")]
    public void A_wrong_word_is_rejected(string line, string message) =>
        Assert.Equal(message, Assert.Throws<WrongWordException>(() => Read(line)).Message);

    [Fact]
    public void Every_command_that_a_person_types_rejects_words_that_it_does_not_know()
    {
        // The nemesis writes the command lines of its members.
        var careless = Repository.Files("benchmarks", ".cs").Concat(Repository.Files("tests", ".cs"))
            .Where(path => !path.EndsWith("Member.cs") && !path.EndsWith("DotNextServer.cs")
                && Repository.Read(path) is var source
                && source.Split("new Arguments(").Length > source.Split(".RejectOthers()").Length);
        Assert.Empty(careless);
    }

    private static string Read(string line)
    {
        var arguments = new Arguments(line.Split(' ', StringSplitOptions.RemoveEmptyEntries));
        var read = $"{arguments.Count(200)} {arguments.OneOf("put", "get")} {arguments.Number("nodes", 10)} "
            + $"{arguments.Choice("placement", "free", "apart")} {arguments.Has("quick")}";
        arguments.RejectOthers();
        return read;
    }
}
