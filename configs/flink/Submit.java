import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.CoreOptions;
import org.apache.flink.configuration.DeploymentOptions;
import org.apache.flink.configuration.GlobalConfiguration;
import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;

/** Submits a SQL file to the cluster of FLINK_CONF_DIR. Values from the environment, a password among them, reach no file. */
public class Submit {
  private static final Pattern VARIABLE = Pattern.compile("\\$\\{(\\w+)}");
  private static final Pattern SET = Pattern.compile("SET '(.+)' = '(.*)'");

  private static boolean hasCounts() throws SQLException {
    try (var db = DriverManager.getConnection(System.getenv("GLOBAL_JDBC_URL"), System.getenv("PGUSER"), System.getenv("PGPASSWORD"));
        var query = db.prepareStatement("select 1 from like_counts where region = ? limit 1")) {
      query.setString(1, System.getenv("LIKECTL_REGION"));
      return query.executeQuery().next();
    }
  }

  public static void main(String[] args) throws Exception {
    Configuration cluster = GlobalConfiguration.loadConfiguration();
    cluster.set(DeploymentOptions.TARGET, "remote");
    // Unless it is set, the job would get as many tasks as this machine has cores.
    cluster.set(CoreOptions.DEFAULT_PARALLELISM, cluster.get(CoreOptions.DEFAULT_PARALLELISM));
    String state = System.getenv().getOrDefault("FLINK_STATE", "");
    if (state.isEmpty() && hasCounts()) {
      System.err.println("like_counts has counts of this region, which a job without state would lower; nothing was submitted; "
          + "set FLINK_STATE to the last checkpoint or savepoint, or to none and then run `likectl regions seed`");
      System.exit(2);
    }
    if (!state.isEmpty() && !state.equals("none")) {
      cluster.setString("execution.state-recovery.path", state);
    }
    TableEnvironment tables = TableEnvironment.create(EnvironmentSettings.newInstance().withConfiguration(cluster).build());
    for (String template : Files.readString(Path.of(args[0])).replaceAll("(?m)^--.*", "").split(";\\s*\\n")) {
      String statement = VARIABLE.matcher(template.strip())
          .replaceAll(name -> Matcher.quoteReplacement(System.getenv(name.group(1)).replace("'", "''")));
      Matcher setting = SET.matcher(statement);
      if (setting.matches()) {
        tables.getConfig().set(setting.group(1), setting.group(2));
      } else {
        tables.executeSql(statement).getJobClient().ifPresent(job -> System.out.println("submitted job " + job.getJobID()));
      }
    }
  }
}
