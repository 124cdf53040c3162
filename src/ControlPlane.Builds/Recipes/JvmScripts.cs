using ControlPlane.Apps.Settings;

namespace ControlPlane.Builds.Recipes;

/// <summary>The scripts that a JVM build adds to the image.</summary>
internal static class JvmScripts
{
    public const string WebCommand = "jvm-web";

    /// <summary>Sets the JVM's options and Heroku's variables for databases, and then runs its arguments.</summary>
    public const string Launcher = """
        #!/bin/sh
        # Unlike -Xmx, these options yield to any heap size that the user sets. Without a limit, cgroup v2 has "max",
        # and v1 a number of 19 digits.
        heap() {
          limit=$(cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes 2>/dev/null)
          if [ "${limit:-max}" = max ] || [ ${#limit} -gt 15 ]; then echo 60.0 -XX:ErgoHeapSizeLimit=300m
          elif [ "$limit" -lt $((512 << 20)) ]; then echo 50.0
          elif [ "$limit" -lt $((1024 << 20)) ]; then echo 60.0
          elif [ "$limit" -lt $((2048 << 20)) ]; then echo 65.0
          else echo 80.0; fi
        }
        decode() {
          text=$1
          while head=${text%%%[0-9A-Fa-f][0-9A-Fa-f]*}; [ "$head" != "$text" ]; do
            text=${text#"$head"%}
            printf '%s%b' "$head" "\\0$(printf %o "0x${text%"${text#??}"}")"
            text=${text#??}
          done
          printf %s "$text"
        }
        encode() { printf %s "$1" | sed 's/%/%25/g; s/&/%26/g; s/+/%2B/g; s/=/%3D/g; s/#/%23/g; s/ /%20/g'; }
        jdbc() {
          local driver rest login separator
          case $1 in
            postgres://* | postgresql://*) driver=postgresql ;;
            mysql://* | mariadb://*) driver=${1%%:*} ;;
            jdbc:*) export JDBC_DATABASE_URL="$1"; return ;;
            *) return ;;
          esac
          rest=${1#*://}
          export JDBC_DATABASE_URL="jdbc:$driver://$rest"
          login=${rest%%[/?]*}
          case $login in *@*) login=${login%@*} ;; *) return ;; esac
          rest=${rest#"$login"@}
          case $login in *:*) ;; *) login=$login: ;; esac
          case $rest in *\?*) separator='&' ;; *) separator='?' ;; esac
          export JDBC_DATABASE_USERNAME="${JDBC_DATABASE_USERNAME-$(decode "${login%%:*}")}"
          export JDBC_DATABASE_PASSWORD="${JDBC_DATABASE_PASSWORD-$(decode "${login#*:}")}"
          login="user=$(encode "$JDBC_DATABASE_USERNAME")&password=$(encode "$JDBC_DATABASE_PASSWORD")"
          JDBC_DATABASE_URL=jdbc:$driver://$rest$separator$login
        }
        export JAVA_TOOL_OPTIONS="-XX:MaxRAMPercentage=$(heap) -Dfile.encoding=UTF-8 -Duser.home=/app\
        ${JAVA_TOOL_OPTIONS:+ $JAVA_TOOL_OPTIONS}"
        [ "$JDBC_DATABASE_URL" ] || jdbc "$DATABASE_URL"
        if [ "$JDBC_DATABASE_URL" ] && [ "$DISABLE_SPRING_DATASOURCE_URL" != true ] &&
          [ -z "$SPRING_DATASOURCE_URL$SPRING_DATASOURCE_USERNAME$SPRING_DATASOURCE_PASSWORD" ]; then
          export SPRING_DATASOURCE_URL="$JDBC_DATABASE_URL"
          [ -z "$JDBC_DATABASE_USERNAME" ] || export SPRING_DATASOURCE_USERNAME="$JDBC_DATABASE_USERNAME"
          [ -z "$JDBC_DATABASE_PASSWORD" ] || export SPRING_DATASOURCE_PASSWORD="$JDBC_DATABASE_PASSWORD"
        fi
        [ "$MAVEN_CONFIG" != /root/.m2 ] || unset MAVEN_CONFIG
        exec "$@"
        """;

    /// <summary>
    /// Writes <see cref="WebCommand"/> for the only program that the build has produced. Its name and version can
    /// come from a parent POM or a script, so the plan cannot know them.
    /// </summary>
    public const string WebSetup = $$"""
        is_program() {
          case ${1##*/} in original-* | *-plain.?ar | *-tests.jar | *-sources.jar | *.bat) return 1 ;; esac
          [ -f "$1" ] || return 1
          case $1 in *.[jw]ar) ;; *) return 0 ;; esac
          rm -rf "$TMPDIR/META-INF"
          (archive=$PWD/$1; cd "$TMPDIR"; jar xf "$archive" META-INF/MANIFEST.MF 2>/dev/null)
          grep -qs '^Main-Class:' "$TMPDIR/META-INF/MANIFEST.MF"
        }
        # The first kind that exists counts, since the later ones are also its by-products.
        set --
        for kind in quarkus-app/quarkus-run.jar 'universal/stage/bin/*' '*-all.jar' 'install/*/bin/*' \
          '*-with-dependencies.jar' '*-fat.jar' '*-shaded.jar' '*.[jw]ar'; do
          for module in ./ ./*/ ./*/*/; do
            for file in "$module"target/$kind "$module"build/$kind "$module"build/libs/$kind; do
              if is_program "$file"; then set -- "$@" "$file"; fi
            done
          done
          [ $# = 0 ] || break
        done
        if [ $# != 1 ]; then
          echo "The build wrote $# executable archives or start scripts${1:+: $*}"
          echo 'Name the command in a Procfile, such as "web: java -jar target/app.jar"'
          exit 1
        fi
        echo "{{WebCommand}} starts $1"
        mkdir -p .local/bin
        printf '%s\n' "$1" >.local/program
        cat >.local/bin/{{WebCommand}} <<'END'
        #!/bin/sh -f
        for property in server.port http.port quarkus.http.port micronaut.server.port; do
          export JAVA_OPTS="-D$property=$PORT $JAVA_OPTS"
        done
        read -r program <.local/program
        case $program in *.[jw]ar) exec java $JAVA_OPTS -jar "$program" "$@" ;; esac
        exec "$program" "$@"
        END
        chmod +x .local/bin/{{WebCommand}}
        """;

    /// <summary>Returns a build that also installs <see cref="Launcher"/>.</summary>
    /// <param name="build">May be the user's, and may change the directory or exit early.</param>
    public static string WithLauncher(string build) => $"""
        # Maven's image sets this to a directory, which older wrappers pass to Maven as an argument.
        [ "$MAVEN_CONFIG" != /root/.m2 ] || unset MAVEN_CONFIG
        export JAVA_TOOL_OPTIONS="-Dfile.encoding=UTF-8 $JAVA_TOOL_OPTIONS"
        /bin/sh -ec {BuildRecipe.Quote(build)}
        mkdir -p .local/bin
        printf '%s\n' {BuildRecipe.Quote(Launcher)} >{SettingDefaults.JvmLauncher}
        chmod +x {SettingDefaults.JvmLauncher}
        """;
}
