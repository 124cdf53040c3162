using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

/// <summary>A project from <c>django-admin startproject shop</c> with one page, and a base image for it.</summary>
internal static class DjangoProject
{
    /// <summary>The name under which a stand-in for Docker Hub must have the image.</summary>
    public const string ImageName = "library/python:3";

    /// <summary>The path of a static file of Django's admin site.</summary>
    public const string AdminStyle = "/static/admin/css/base.css";

    /// <summary>Python, pip and libpq, as in the official image. pip finds Django and the rest in /wheels.</summary>
    public static Task<TestImage> BuildImageAsync(Scratch scratch, params byte[][] layers)
    {
        string[] others = ["asgiref", "pytz", "sqlparse", "gunicorn", "whitenoise", "psycopg2"];
        var wheels = others.Select(name => PythonPackages.OfDebian(name))
            .Append(PythonPackages.OfDebian("django", "asgiref", "pytz", "sqlparse"));
        var image = new DebianImage("python3", "python3-pip", "python3-venv", "libpq5", "libzstd1", "tzdata")
        {
            Variables = ["PIP_NO_INDEX=1", "PIP_FIND_LINKS=/wheels", "PIP_NO_BUILD_ISOLATION=0", "PIP_COMPILE=0"],
        };
        return image.BuildAsync(scratch, [TestImage.Layer([.. wheels.Select(wheel => wheel.ToEntry())]), .. layers]);
    }

    /// <summary>
    /// Creates the directory and the project in it. Its settings are <c>shop/settings.py</c>, with the edits that
    /// Django demands for production. <c>/</c> is the view <c>page</c> in <c>shop/views.py</c>.
    /// </summary>
    public static async Task GenerateAsync(string directory)
    {
        var generator = TestImage.FindBinary("django-admin");
        Assert.SkipWhen(generator is null, "python3-django is not installed");
        Directory.CreateDirectory(directory);
        var generated = await BinaryProcess.RunAsync(
            "/usr/bin/python3", directory, null, ["-m", "django", "startproject", "shop", "."]);
        Assert.True(generated.ExitCode == 0, $"{generated}");
        File.WriteAllText(Path.Combine(directory, "requirements.txt"), "django\ngunicorn\npsycopg2\n");
        File.AppendAllText(Path.Combine(directory, "shop/settings.py"), """
            DEBUG = False
            ALLOWED_HOSTS = ['.test', '.localhost']
            STATIC_ROOT = BASE_DIR / 'staticfiles'

            """);
        File.AppendAllText(Path.Combine(directory, "shop/urls.py"), """
            from . import views
            urlpatterns.append(path('', views.page))

            """);
        SetPage(directory, "'hello'");
    }

    /// <param name="expression">Python for the page's text. <c>connection</c> is the database.</param>
    public static void SetPage(string directory, string expression) =>
        File.WriteAllText(Path.Combine(directory, "shop/views.py"), $"""
            from django.db import connection
            from django.http import HttpResponse

            def page(request):
                return HttpResponse({expression})

            """);
}
