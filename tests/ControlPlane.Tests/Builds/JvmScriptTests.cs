using ControlPlane.Builds.Recipes;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Builds;

public sealed class JvmScriptTests : IDisposable
{
    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData("postgresql://a:b@db:1/d?ssl=0", "jdbc:postgresql://db:1/d?ssl=0&user=a&password=b|a|b")]
    [InlineData("mysql://a%40x:%251+&$(id)@db/d", "jdbc:mysql://db/d?user=a@x&password=%251%2B%26$(id)|a@x|%1+&$(id)")]
    [InlineData("postgres://a:%C3%A9:*%@db/d", "jdbc:postgresql://db/d?user=a&password=é:*%25|a|é:*%")]
    [InlineData("postgres://a@[::1]/d", "jdbc:postgresql://[::1]/d?user=a&password=|a|")]
    [InlineData("postgres://db/d?user=a@x", "jdbc:postgresql://db/d?user=a@x||")]
    [InlineData("jdbc:h2:mem:a", "jdbc:h2:mem:a||")]
    [InlineData("mongodb://a:b@db/d", "||")]
    public async Task A_database_URL_becomes_the_variables_of_JDBC_and_Spring(string url, string expected)
    {
        foreach (var prefix in (string[])["$JDBC_DATABASE", "$SPRING_DATASOURCE"])
        {
            var names = $"{prefix}_URL|{prefix}_USERNAME|{prefix}_PASSWORD";
            Assert.Equal(expected, await LaunchAsync($"DATABASE_URL='{url}'", names));
        }
    }

    [Theory]
    [InlineData("JDBC_DATABASE_URL=own", "own|")]
    [InlineData("SPRING_DATASOURCE_URL=own", "own|")]
    [InlineData("DISABLE_SPRING_DATASOURCE_URL=true", "|")]
    public async Task Another_database_does_not_get_the_password(string config, string expected) =>
        Assert.Equal(expected, await LaunchAsync(
            $"DATABASE_URL=mysql://a:b@c {config}", "$SPRING_DATASOURCE_URL|$SPRING_DATASOURCE_PASSWORD"));

    [Theory]
    [InlineData("memory.max", "max", "Limit=300m")]
    [InlineData("memory/memory.limit_in_bytes", "9223372036854771712", "Limit=300m")]
    [InlineData("memory/memory.limit_in_bytes", "536870912", "=60.0")]
    [InlineData("memory.max", "4294967296", "=80.0")]
    public async Task The_heap_follows_the_limit_and_own_options_come_last(string file, string limit, string heap)
    {
        await RunAsync($"mkdir memory; echo {limit} >{file}");
        Assert.Matches($"{heap} -D.* -Xmx1g$", await LaunchAsync("JAVA_TOOL_OPTIONS=-Xmx1g", "$JAVA_TOOL_OPTIONS"));
    }

    // Each file is its own manifest, and also a start script.
    [Theory]
    [InlineData("target/a.jar target/original-a.jar core/target/library.jar", "port=81 -jar ./target/a.jar\n")]
    [InlineData("'a b/build/libs/a.war' 'a b/build/libs/a-plain.war'", "-jar ./a b/build/libs/a.war\n")]
    [InlineData("target/a.jar target/a-jar-with-dependencies.jar", "-jar ./target/a-jar-with-dependencies.jar\n")]
    [InlineData("target/a.jar target/quarkus-app/quarkus-run.jar", "-jar ./target/quarkus-app/quarkus-run.jar\n")]
    [InlineData("target/universal/stage/bin/a target/universal/stage/bin/a.bat", "-Dhttp.port=81")]
    [InlineData("a/target/a.jar b/target/b.jar", "scripts: ./a/target/a.jar ./b/target/b.jar\nName the command")]
    [InlineData("target/library.jar", "wrote 0 executable")]
    public async Task Web_starts_the_only_program_of_a_build(string files, string expected) =>
        Assert.Contains(expected, await RunAsync($$"""
            for file in {{files}}; do
              mkdir -p "${file%/*}"; echo 'exec echo $JAVA_OPTS' >"$file"; chmod +x "$file"
              case $file in *library*) ;; *) echo 'Main-Class: A' >>"$file" ;; esac
            done
            jar() { mkdir META-INF; cp "$2" "$3"; }
            TMPDIR=$PWD; ln -s /bin/echo java
            {{JvmScripts.WebSetup}}
            PATH=.:.local/bin:$PATH PORT=81 {{JvmScripts.WebCommand}}
            """));

    private Task<string> LaunchAsync(string config, string text)
    {
        File.WriteAllText(_scratch["launcher"], JvmScripts.Launcher.Replace("/sys/fs/cgroup", "."));
        return RunAsync($"{config} sh launcher sh -c 'printf %s \"{text}\"'");
    }

    private async Task<string> RunAsync(string script)
    {
        var result = await BinaryProcess.RunAsync("sh", _scratch.DirectoryPath, null, ["-ec", script]);
        Assert.Empty(result.Error);
        return result.Output;
    }
}
