namespace ControlPlane.Builds.Recipes;

/// <summary>Installs a Gemfile's gems into <c>/app/.local</c>, and precompiles the assets of Rails.</summary>
internal static class RubyRecipe
{
    private const string Install = """
        export BUNDLE_USER_CACHE="$native/bundle" BUNDLE_GLOBAL_GEM_CACHE=true
        bundle check >/dev/null 2>&1 || bundle install
        """;

    // Rails does not boot without a secret, which the assets do not depend on. An API has no such task.
    private const string Assets = """
        export SECRET_KEY_BASE="${SECRET_KEY_BASE:-only-for-the-build}"
        bundle exec rake --prereqs >"$TMPDIR/tasks"
        if grep -q '^rake assets:precompile' "$TMPDIR/tasks"; then bundle exec rake assets:precompile; fi
        rm -rf tmp/cache tmp/pids; mkdir -p tmp/pids
        """;

    public static BuildRecipe? Detect(Project project)
    {
        if (!project.Has("Gemfile")) return null;
        var version = RuntimeVersion.Of(seriesLength: 2,
            (".ruby-version", project.Find(".ruby-version", RuntimeVersion.FirstLine)),
            RuntimeVersion.ToolVersion(project, "ruby"),
            ("Gemfile.lock", project.Find("Gemfile.lock", @"^RUBY VERSION\s+ruby ([0-9.]+)")),
            ("Gemfile", RequirementOf(project)));

        // The official image keeps its gems in /usr/local/bundle. The colon appends Ruby's own directories.
        List<string> variables =
        [
            "GEM_HOME=/app/.local", "GEM_PATH=/usr/local/bundle:",
            "BUNDLE_WITHOUT=development:test", "RACK_ENV=production",
        ];
        if (project.Has("Gemfile.lock")) variables.Add("BUNDLE_FROZEN=true");

        // Not the slim image: most apps have gems that need a compiler.
        var recipe = new BuildRecipe("Ruby", $"ruby:{version.Tag ?? "latest"}", $"{BuildRecipe.NativeCache}\n{Install}")
        {
            Files = project.Existing("Gemfile", "Gemfile.lock"),
            Version = version,
            Variables = variables,
            WebCommand = project.Has("config.ru") ? RackServerOf(project) : null,
        };
        if (!project.Has("config/application.rb") || !project.Has("bin/rails")) return recipe;
        return recipe with
        {
            Title = "Rails",
            Command = $"{recipe.Command}\n{Assets}",
            Variables = [.. variables, "RAILS_ENV=production", "RAILS_LOG_TO_STDOUT=1", "RAILS_SERVE_STATIC_FILES=1"],
            WebCommand = "bundle exec ruby bin/rails server --binding 0.0.0.0 --port $PORT",
        };
    }

    // Each bound is an argument of its own: ruby '>= 3.1', '< 3.4'.
    private static string? RequirementOf(Project project)
    {
        var arguments = project.Find("Gemfile", """^ruby[ (]+(["'].+?["'](?:, *["'][<>=~!][^"']*["'])*)""");
        return arguments?.Replace("'", "").Replace("\"", "");
    }

    private static string RackServerOf(Project project) =>
        project.Find("Gemfile", """^\s*gem[ (]+["'](puma)["']""") is null
            ? "bundle exec rackup --host 0.0.0.0 --port $PORT"
            : "bundle exec puma --bind tcp://0.0.0.0:$PORT";
}
