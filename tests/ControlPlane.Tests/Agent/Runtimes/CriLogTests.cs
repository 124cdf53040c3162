using ControlPlane.Agent.Runtimes.Cri;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Runtimes;

public sealed class CriLogTests
{
    [Fact]
    public void Each_line_is_copied_once_wherever_the_file_ends_at_a_poll()
    {
        const string Written = "T1 stdout F one two\nT2 stderr P a lo\nT3 stderr F ng one\nT4 stdout F \n";
        using var scratch = new Scratch();
        for (var cut = 0; cut <= Written.Length; cut++)
        {
            var stem = scratch[$"{cut}"];
            File.AppendAllText(CriLog.PathOf(stem), Written[..cut]);
            CriLog.Copy(stem);
            File.AppendAllText(CriLog.PathOf(stem), Written[cut..]);
            CriLog.Copy(stem);
            CriLog.Copy(stem);
            Assert.Equal("one two\na long one\n\n", File.ReadAllText(stem + ".log"));
        }
    }
}
