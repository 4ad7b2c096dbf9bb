# A Java program that writes and lists files with non-ASCII names. The JVM encodes file names as its locale says: the task
# has the agent's, or C.UTF-8. The program is run from its source file, which needs a JDK (default-jdk-headless); a
# packaged one takes `jar_path` and an `artifact` block instead.
job "java" {
  type = "batch"

  group "java" {
    task "java" {
      driver = "java"

      config {
        class = "local/Names.java"
      }

      template {
        destination = "local/Names.java"
        data        = <<-EOT
          import java.nio.file.*;

          public class Names {
            public static void main(String[] arguments) throws Exception {
              Path folder = Files.createDirectories(Path.of("données"));
              Files.writeString(folder.resolve("größe-日本語.txt"), "hello");
              try (var files = Files.list(folder)) {
                files.forEach(System.out::println);
              }
            }
          }
        EOT
      }

      resources {
        cpu    = 200
        memory = 256
      }
    }
  }
}
