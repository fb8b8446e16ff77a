<?xml version="1.0" encoding="UTF-8"?>
<!--
  The dashboard of Sentinel, unmodified, as target/VERSION/lib/sentinel-dashboard.jar.
-->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>settee.interop</groupId>
  <artifactId>sentinel-dashboard-0.1.1</artifactId>
  <version>1</version>
  <packaging>pom</packaging>

  <properties>
    <dashboard.version>0.1.1</dashboard.version>
    <target>${project.basedir}/target/${dashboard.version}</target>
  </properties>

  <profiles>
    <profile>
      <id>0.1.1</id>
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
                  <groupId>com.alibaba.csp</groupId>
                  <artifactId>sentinel-dashboard</artifactId>
                  <version>${dashboard.version}</version>
                  <destFileName>sentinel-dashboard.jar</destFileName>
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
