import java.nio.file.Files;
import java.nio.file.Path;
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

  public static void main(String[] args) throws Exception {
    Configuration cluster = GlobalConfiguration.loadConfiguration();
    cluster.set(DeploymentOptions.TARGET, "remote");
    // Unless it is set, the job would get as many tasks as this machine has cores.
    cluster.set(CoreOptions.DEFAULT_PARALLELISM, cluster.get(CoreOptions.DEFAULT_PARALLELISM));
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
