import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.lang.management.ManagementFactory;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Starts further Java programs with the class path and the options of this one. */
public class Jvm {
    private static int portsTaken;

    static ProcessBuilder command(String mainClass, List<String> args) {
        List<String> command =
            new ArrayList<>(List.of(Path.of(System.getProperty("java.home"), "bin", "java").toString()));
        command.addAll(ManagementFactory.getRuntimeMXBean().getInputArguments());
        command.add(mainClass);
        command.addAll(args);
        return new ProcessBuilder(command).redirectError(Redirect.INHERIT);
    }

    /** Returns a free port on loopback: the next one starting at FIRST_PORT if that is set, and otherwise any. */
    static int freePort() throws IOException {
        String first = System.getenv("FIRST_PORT");
        int wanted = first == null ? 0 : Integer.parseInt(first) + portsTaken++;
        try (ServerSocket socket = new ServerSocket(wanted, 1, InetAddress.getLoopbackAddress())) {
            return socket.getLocalPort();
        }
    }
}
