import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import java.sql.SQLException;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Pattern;

/** Writes through HikariCP and pgjdbc; see bench/lib/BenchPools.pm. */
public class Pool {
	/** A pool with the defaults, except for a setting in the note. */
	static HikariDataSource open(String url, String note) {
		var config = new HikariConfig();
		var setting = Pattern.compile("validationTimeout=(\\d+)").matcher(note);

		config.setJdbcUrl(url);
		config.setPassword(System.getenv("PGPASSWORD"));
		if (setting.find())
			config.setValidationTimeout(Long.parseLong(setting.group(1)));
		return new HikariDataSource(config);
	}

	static String execute(HikariDataSource pool, String sql) {
		try (var connection = pool.getConnection();
				var statement = connection.prepareStatement(sql);
				var result = statement.executeQuery()) {
			result.next();
			return result.getString(1);
		} catch (SQLException error) {
			return "error " + error.toString().replace('\n', ' ');
		}
	}

	static void write(String route, HikariDataSource pool, String sql, long pauseNs) {
		while (pool.getHikariPoolMXBean().getTotalConnections() < pool.getMaximumPoolSize())
			LockSupport.parkNanos(pauseNs);
		for (;;) {
			String outcome = execute(pool, sql);

			System.out.println(route + " " + System.currentTimeMillis() + " " + outcome);
			LockSupport.parkNanos(pauseNs);
		}
	}

	public static void main(String[] args) {
		for (int i = 2; i < args.length; i += 3) {
			var route = args[i];
			var pool = open(args[i + 1], args[i + 2]);

			new Thread(() -> write(route, pool, args[0], Long.parseLong(args[1]) * 1000000)).start();
		}
	}
}
