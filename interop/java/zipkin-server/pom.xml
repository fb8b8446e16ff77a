<?xml version="1.0" encoding="UTF-8"?>
<!--
  The Zipkin server, unmodified, as target/VERSION/lib/zipkin-server.jar. The jar is copied, because
  declaring it as a dependency would require modules that are not published.
-->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>settee.interop</groupId>
  <artifactId>zipkin-server-3.6.1</artifactId>
  <version>1</version>
  <packaging>pom</packaging>

  <properties>
    <zipkin.version>3.6.1</zipkin.version>
    <target>${project.basedir}/target/${zipkin.version}</target>
  </properties>

  <profiles>
    <profile>
      <id>3.6.1</id>
    </profile>
  </profiles>

  <build>
    <directory>${target}</directory>
    <plugins>
      <plugin>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.11.0</version>
        <executions>
          <execution>
            <id>server</id>
            <phase>compile</phase>
            <goals><goal>copy</goal></goals>
            <configuration>
              <artifactItems>
                <artifactItem>
                  <groupId>io.zipkin</groupId>
                  <artifactId>zipkin-server</artifactId>
                  <version>${zipkin.version}</version>
                  <classifier>exec</classifier>
                  <destFileName>zipkin-server.jar</destFileName>
                </artifactItem>
              </artifactItems>
              <outputDirectory>${target}/lib</outputDirectory>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
