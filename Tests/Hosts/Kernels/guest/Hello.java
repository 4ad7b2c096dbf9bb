import java.io.FileWriter;

/** Prints who it runs as, from a second thread, after it has written a file. */
public class Hello implements Runnable {
  public static void main(String[] arguments) throws Exception {
    new FileWriter("local/written").close();
    new Thread(new Hello()).start();
  }

  public void run() {
    System.out.println(System.getProperty("user.name"));
  }
}
