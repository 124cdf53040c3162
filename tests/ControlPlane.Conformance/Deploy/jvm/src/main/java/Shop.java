import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.sql.DriverManager;
import java.sql.SQLException;

/** Stores NAME for a request of /add/NAME, and responds with all names and the heap's size. */
public class Shop {
    public static void main(String[] args) throws Exception {
        var server = HttpServer.create(new InetSocketAddress(Integer.getInteger("server.port")), 0);
        server.createContext("/", exchange -> {
            var path = exchange.getRequestURI().getPath();
            var names = path.startsWith("/add/") ? add(path.substring("/add/".length())) : "";
            var body = (names + " " + (Runtime.getRuntime().maxMemory() >> 20)).getBytes();
            exchange.sendResponseHeaders(200, body.length);
            exchange.getResponseBody().write(body);
            exchange.close();
        });
        server.start();
    }

    private static String add(String name) {
        try (var database = DriverManager.getConnection(System.getenv("JDBC_DATABASE_URL"))) {
            database.createStatement().execute("create table if not exists names (id serial, name text)");
            var insert = database.prepareStatement("insert into names (name) values (?)");
            insert.setString(1, name);
            insert.execute();
            var rows = database.createStatement().executeQuery("select string_agg(name, ',' order by id) from names");
            rows.next();
            return rows.getString(1);
        } catch (SQLException failure) {
            return failure.toString();
        }
    }
}
