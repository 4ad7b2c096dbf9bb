import java.net.InetAddress;
import java.net.UnknownHostException;

public class Resolve {
  public static void main(String[] names) {
    for (String name : names) new Thread(() -> System.out.println(name + " " + address(name))).start();
  }

  static String address(String name) {
    try {
      return InetAddress.getByName(name).getHostAddress();
    } catch (UnknownHostException e) {
      return "none";
    }
  }
}
