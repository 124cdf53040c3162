namespace ControlPlane.Builds.Recipes;

/// <summary>Adds Django's static files and a server to the Python recipe.</summary>
internal static class DjangoRecipe
{
    // Settings often need config that the build does not get, so a failure must not stop the deploy.
    private const string CollectStatic = """
        mkdir -p .local
        if python3 manage.py collectstatic --noinput >"$TMPDIR/log" 2>&1; then
          tail -n 1 "$TMPDIR/log"; : >.local/static-collected
        else
          echo "warning: collectstatic failed: $(tail -n 1 "$TMPDIR/log")"
          echo 'It needs STATIC_ROOT, and the config that the settings read must be listed in build.config'
        fi
        """;

    // Django leaves static files to the server in production. Packages that the project has chosen keep their version.
    private const string Server = """
        for package in gunicorn whitenoise; do python3 -c "import $package" 2>/dev/null || pip_install $package; done
        site=$(python3 -m site --user-site); mkdir -p "$site"
        cat >"$site/controlplane_wsgi.py" <<END
        import os
        from urllib.parse import urlsplit
        from django.conf import settings
        from django.core.management import call_command
        from django.core.servers.basehttp import get_internal_wsgi_application
        from whitenoise import WhiteNoise

        os.environ.setdefault("DJANGO_SETTINGS_MODULE", "$settings")
        application = get_internal_wsgi_application()
        if settings.STATIC_ROOT and "django.contrib.staticfiles" in settings.INSTALLED_APPS:
            if not os.path.exists("/app/.local/static-collected"):
                call_command("collectstatic", interactive=False)
            url = urlsplit(settings.STATIC_URL)
            if not url.netloc and not any("whitenoise" in name for name in settings.MIDDLEWARE):
                application = WhiteNoise(application, root=str(settings.STATIC_ROOT), prefix=url.path)
        END
        """;

    // The proxy is the only client, and its X-Forwarded-Proto is what Django's CSRF check needs behind HTTPS.
    private const string Start = "python3 -m gunicorn --bind 0.0.0.0:$PORT --forwarded-allow-ips '*'";

    public static bool Matches(Project project) => project.Read("manage.py").Contains("django");

    public static string? SettingsModuleOf(Project project) =>
        project.Find("manage.py", """DJANGO_SETTINGS_MODULE["'],\s*["']([\w.]+)["']""");

    public static BuildRecipe Extend(BuildRecipe python, Project project)
    {
        if (!Matches(project)) return python;
        var settings = SettingsModuleOf(project);
        var threads = GunicornWorkers.AreChosen(project, Start) ? "" : $" {GunicornWorkers.Threads}";
        return python with
        {
            Title = python.Title.Replace("Python", "Django"),
            Command = $"{python.Command}\n{CollectStatic}",
            Dependencies = null,
            Files = [.. python.Files, "manage.py"],
            WebCommand = settings is null ? null : $"{Start}{threads} controlplane_wsgi:application",
            WebSetup = $"settings={settings}\n{Server}",
        };
    }
}
