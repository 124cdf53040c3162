namespace ControlPlane.Deploy;

/// <summary>The default base image and build command of a kind of project.</summary>
/// <param name="Command">Runs in <c>/app</c>. <c>$HOME</c> is the cache, where all four tools keep downloads.</param>
internal sealed record BuildRecipe(string BaseImage, string Command)
{
    // node_modules is reused while its inputs are unchanged. Local packages and the project's own install scripts can
    // depend on any file, so they rule that out.
    private const string Node = """
        plan=$(node -e '
          const fs = require("fs"), read = name => fs.existsSync(name) ? fs.readFileSync(name, "utf8") : "";
          const inputs = ["package.json", "package-lock.json", "npm-shrinkwrap.json", ".npmrc"].map(read);
          const env = Object.entries(process.env).filter(([name]) => /^(BASE_IMAGE|NODE_ENV|npm_config_)/i.test(name));
          const key = /"(workspaces|(pre|post)?install|prepare)"\s*:|"(file:|\.\.?\/)/.test(inputs[0]) ? ""
            : require("crypto").createHash("sha256").update(inputs + env.sort()).digest("hex");
          console.log(key + (require("./package.json").scripts?.build ? ":build" : ":"))')
        key=${plan%:*}
        saved=$HOME/node_modules-$key.tar
        rm -rf node_modules
        if [ -f "$saved" ]; then echo 'Using cached node_modules'; tar xf "$saved"; else
          if [ -f package-lock.json ]; then verb=ci; else verb=install; fi
          npm $verb --prefer-offline --no-audit --no-fund --no-update-notifier
          rm -f "$HOME"/node_modules-*.tar
          if [ -n "$key" ] && [ -d node_modules ]; then
            tar cf "$saved.$HOSTNAME" node_modules; mv "$saved.$HOSTNAME" "$saved"
          fi
        fi
        if [ -n "${plan#*:}" ]; then npm run build --no-update-notifier; fi
        """;

    /// <param name="files">The relative paths that go into the image.</param>
    public static BuildRecipe? Detect(List<string> files)
    {
        // Projects in other languages often have a package.json for their assets, so that file comes late.
        if (files.Contains("go.mod")) return new("golang:1", "go build -o bin/ ./...");
        var project = files.Find(file => !file.Contains('/') && Path.GetExtension(file) is ".csproj" or ".fsproj");
        if (project is not null) return DotNet(project);
        if (files.Contains("requirements.txt")) return Python("-r requirements.txt");
        if (files.Contains("package.json")) return new("node:lts-slim", Node);
        return files.Contains("pyproject.toml") ? Python(".") : null;
    }

    // All of /app becomes the image's layer, so the intermediate files go elsewhere.
    private static BuildRecipe DotNet(string project) => new("mcr.microsoft.com/dotnet/sdk:10.0",
        $"dotnet publish './{project.Replace("'", @"'\''")}' "
        + "-o out --artifacts-path \"$TMPDIR/artifacts\" --disable-build-servers");

    // Only /app becomes part of the image, so the packages are installed there.
    private static BuildRecipe Python(string what) => new("python:3-slim",
        "PYTHONUSERBASE=/app/.local PIP_BREAK_SYSTEM_PACKAGES=1 python3 -m pip install --user "
        + $"--disable-pip-version-check --no-warn-script-location {what}");
}
