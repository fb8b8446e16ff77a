package settee.interop.libraries;

import com.alipay.sofa.rpc.codec.sofahessian.SingleClassLoaderSofaSerializerFactory;
import com.caucho.hessian.io.Hessian2Input;
import com.caucho.hessian.io.Hessian2Output;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.lang.reflect.Method;
import java.util.*;
import org.apache.dubbo.common.URL;
import org.apache.dubbo.common.serialize.hessian2.Hessian2Serialization;
import org.apache.dubbo.common.utils.SerializeCheckStatus;
import org.apache.dubbo.common.utils.SerializeSecurityManager;
import org.apache.dubbo.rpc.model.FrameworkModel;
import settee.interop.Control;

/** Writes and reads the values of {@link Values} as Dubbo and SOFARPC do. */
public final class LibrariesPeer {
  interface Serializer {
    void write(Object value, ByteArrayOutputStream bytes) throws Exception;

    Object read(ByteArrayInputStream bytes, Method method) throws Exception;
  }

  static final class Dubbo implements Serializer {
    private final Hessian2Serialization serialization = new Hessian2Serialization();
    private final URL url = URL.valueOf("dubbo://127.0.0.1/values");

    Dubbo() {
      // Dubbo builds its list of allowed classes when it exports a service, and none is exported.
      var security = FrameworkModel.defaultModel().getBeanFactory().getBean(SerializeSecurityManager.class);
      security.setCheckStatus(SerializeCheckStatus.WARN);
      // An application that sends Spring Data's classes lists them in security/serialize.allowlist.
      security.addToAlwaysAllowed("org.springframework.data.domain.");
    }

    public void write(Object value, ByteArrayOutputStream bytes) throws Exception {
      var output = serialization.serialize(url, bytes);
      output.writeObject(value);
      output.flushBuffer();
    }

    public Object read(ByteArrayInputStream bytes, Method method) throws Exception {
      var input = serialization.deserialize(url, bytes);
      return input.readObject(method.getReturnType(), method.getGenericReturnType());
    }
  }

  static final class Sofa implements Serializer {
    private final SingleClassLoaderSofaSerializerFactory factory =
        new SingleClassLoaderSofaSerializerFactory();

    public void write(Object value, ByteArrayOutputStream bytes) throws Exception {
      var output = new Hessian2Output(bytes);
      output.setSerializerFactory(factory);
      output.writeObject(value);
      output.flush();
    }

    public Object read(ByteArrayInputStream bytes, Method method) throws Exception {
      var input = new Hessian2Input(bytes);
      input.setSerializerFactory(factory);
      return input.readObject(method.getReturnType());
    }
  }

  public static void main(String[] arguments) throws Exception {
    var control = new Control();
    var serializers = new HashMap<String, Serializer>();
    for (String dialect : arguments) {
      serializers.put(dialect, dialect.equals("dubbo") ? new Dubbo() : new Sofa());
    }
    control.on(
        "write",
        request -> {
          Object value = Values.class.getMethod(request.get("name").asText()).invoke(new Values() {});
          var bytes = new ByteArrayOutputStream();
          serializers.get(request.get("dialect").asText()).write(value, bytes);
          return Map.of("hex", HexFormat.of().formatHex(bytes.toByteArray()), "text", Description.of(value));
        });
    control.on(
        "read",
        request -> {
          Method method = Values.class.getMethod(request.get("name").asText());
          var bytes = new ByteArrayInputStream(HexFormat.of().parseHex(request.get("hex").asText()));
          Object value = serializers.get(request.get("dialect").asText()).read(bytes, method);
          return Map.of("text", Description.of(method.getReturnType().cast(value)));
        });
    control.serve();
  }
}
